# frozen_string_literal: true

require "json"
require_relative "errors"
require_relative "timing"

module Disqo
  # Settlement tells the broker how a delivery has ended. It raises no Error: if no node hears it, the job comes again.
  class Settlement
    LONGEST_BACKOFF = 300 # seconds that a failed job waits, if it has no BACKOFF of its own
    LONGEST_PAUSE = 5     # seconds between two attempts to tell the broker
    RESULT_MAX = 1 << 20  # bytes; the largest result that the broker takes

    # Attempts go on until lease_ends, by the clock of Timing.
    def initialize(client, job, lease_ends:, logger:)
      @client = client
      @job = job
      @lease_ends = lease_ends
      @logger = logger
    end

    # Any node takes an ACKJOB, and even a late one saves a second run. So it is repeated as long as the worker runs.
    def acknowledge = tell("ACKJOB") { !@job.stopping? }

    # Acknowledges a job with its result. A result that no node takes is left out, so that the job does not run again
    # because of it.
    def complete
      text = encoded_result or return acknowledge
      persist("ACKJOB", "RESULT", text) do |error|
        refused = error.is_a?(Refused) && (error.permanent? || error.code == "OOM")
        !refused && Timing.now < @lease_ends
      end
    rescue Error => e
      old = e.is_a?(Refused) && e.code == "BADID" # it takes the word RESULT for an id
      drop_result(old ? "a node of version 0.2 takes no results" : e.message)
      acknowledge
    end

    def bury(reason) = tell("BURY", "REASON", reason)

    # Without a BACKOFF of its own, a job comes again at once after its first failure, and later each time after that.
    def nack(reason)
      return tell("NACK", "REASON", reason) if @job.tries.zero?

      own_backoff = @client.show(@job)&.fetch("backoff-base")&.positive?
      delay = [2**[@job.tries - 1, 16].min, LONGEST_BACKOFF].min
      tell("NACK", *(["DELAY", delay] unless own_backoff), "REASON", reason)
    end

    # Fails a job with a delay of the caller's choice.
    def retry_in(seconds, reason) = tell("NACK", "DELAY", seconds, "REASON", reason)

    # Returns a job that was not done. It uses up no try.
    def give_back = tell("NACK", "FREE")

    # Returns the job after a delay. No command extends a TTL, so a job that would expire meanwhile is replaced, unless
    # its producer chose a short TTL as a deadline. With group, the whole group waits, unless the job is replaced.
    def postpone(seconds, group: false)
      return if @job.taken?
      return give_back unless seconds.positive? || group

      delay = seconds.ceil.clamp(1, Timing::TTL_MAX - Timing::USUAL_TTL)
      fields = @client.show(@job) if @job.retries?
      if fields && !deadline? && fields["ttl"] <= delay + fields["retry"]
        replace(fields, delay)
      elsif fields && fields["ttl"] <= delay
        @logger.error("disqo: job #{@job.id} of queue #{@job.queue} is dead: it was postponed beyond its TTL")
        bury("postponed beyond its TTL")
      else
        group ? rest_group(delay) : tell("NACK", "DELAY", delay, "FREE")
      end
    end

    private

    def rest_group(delay)
      persist("NACK", "DELAY", delay, "FREE", "GROUP") do |error|
        Timing.now < @lease_ends && !(error.is_a?(Refused) && error.permanent?)
      end
    rescue Error => e
      @logger.error("disqo: job #{@job.id} of queue #{@job.queue} is postponed without its group: #{e.message}")
      tell("NACK", "DELAY", delay, "FREE")
    end

    # Returns nil if the job has no result that the broker can take.
    def encoded_result
      result = @job.result
      return if result.nil?

      text = result.is_a?(String) ? result : JSON.generate(result)
      return text.b if text.bytesize <= RESULT_MAX

      drop_result("it has #{text.bytesize} bytes, and the limit is #{RESULT_MAX}")
    rescue StandardError, ScriptError, SystemStackError => e # the user's to_json can raise any of them
      drop_result("#{e.class}: #{e.message}")
    end

    def drop_result(why)
      @logger.error("disqo: job #{@job.id} of queue #{@job.queue} is acknowledged without its result: #{why}")
      nil
    end

    # The last four digits of an id are the job's TTL in minutes.
    def deadline? = @job.id[-4..].hex < Timing::USUAL_TTL / 60

    def replace(fields, delay)
      backoff = fields.values_at("backoff-base", "backoff-max") if fields["backoff-base"].positive?
      maxtries = [fields["max-tries"] - @job.tries, 1].max if fields["max-tries"].positive?
      @client.add(@job.queue, @job.body, delay: delay, retry: fields["retry"], priority: fields["priority"],
                                         replicate: fields["repl"], backoff: backoff, maxtries: maxtries,
                                         keep: fields["keep"]&.nonzero?, group: fields["group"])
      acknowledge
    rescue Error => e
      @logger.error("disqo: job #{@job.id} of queue #{@job.queue} cannot be postponed beyond its TTL: #{e.message}")
      nack("cannot be postponed beyond its TTL")
    end

    # Sends a command until a node takes it. After the end of the lease, the block says whether to go on.
    def tell(command, *options)
      return if @job.taken? && command != "ACKJOB" # the job's end is not ours to tell

      persist(command, *options) do |error|
        in_time = Timing.now < @lease_ends || (block_given? && yield)
        in_time && !(error.is_a?(Refused) && error.permanent?)
      end
    rescue Error => e
      @logger.error("disqo: no node took #{command} #{@job.id}, so the job comes again: #{e.message}")
    end

    # Repeats a command as long as the block returns true for its error. Then it raises that error.
    def persist(command, *options)
      failures = 0
      begin
        @client.tell(@job, command, *options)
      rescue Error => e
        raise unless yield(e)

        sleep(Timing.pause(failures += 1, LONGEST_PAUSE))
        retry
      end
    end
  end
end

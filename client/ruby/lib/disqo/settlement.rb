# frozen_string_literal: true

require "json"
require_relative "errors"
require_relative "reason"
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
      offer("ACKJOB", "RESULT", text)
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

    # Ends a job as failed. If no node takes that, it is acknowledged all the same, so that it does not run again.
    def fail_for_good(reason)
      offer("ACKJOB", "FAILED", reason)
    rescue Error
      acknowledge
    end

    # Gives a job back with a delay of the caller's choice, and changes it as a Retry says.
    def retry_in(seconds, reason, how = Retry.new(seconds))
      return if @job.taken?

      delay = seconds.ceil.clamp(0, Timing::TTL_MAX - Timing::USUAL_TTL)
      options = ["DELAY", delay, *(how.free? ? ["FREE"] : ["REASON", reason])]
      options.push("YIELD") if how.yield_place?
      options.push("TTL", how.ttl) if how.ttl
      options.push("BODY", how.body) if how.body
      return retry_as_new_job(how, delay, reason) if how.priority && !promote(how.priority)

      offer("NACK", *options)
    rescue Refused => e
      e.old_node? || e.permanent? ? retry_as_new_job(how, delay, reason) : repeat_unchanged(delay, e)
    rescue Error => e
      repeat_unchanged(delay, e)
    end

    # Returns a job that was not done. It uses up no try.
    def give_back = tell("NACK", "FREE")

    # Returns the job after a delay. A job that would expire meanwhile gets a new TTL, unless its producer chose a short
    # TTL as a deadline. With group, the whole group waits.
    def postpone(seconds, group: false)
      return if @job.taken?
      return give_back unless seconds.positive? || group

      delay = seconds.ceil.clamp(1, Timing::TTL_MAX - Timing::USUAL_TTL)
      fields = @client.show(@job) if @job.retries?
      if fields && !deadline? && fields["ttl"] <= delay + fields["retry"]
        prolong(fields, delay, group)
      elsif fields && fields["ttl"] <= delay
        @logger.error("disqo: job #{@job.id} of queue #{@job.queue} is dead: it was postponed beyond its TTL")
        bury("postponed beyond its TTL")
      else
        group ? rest_group(delay) : tell("NACK", "DELAY", delay, "FREE")
      end
    end

    private

    # Sends a command that has an alternative. It raises an Error as soon as repeating it is unlikely to help.
    def offer(command, *options)
      persist(command, *options) do |error|
        refused = error.is_a?(Refused) && (error.permanent? || %w[OLDNODE OOM].include?(error.code))
        !refused && Timing.now < @lease_ends
      end
    rescue Refused => e
      @client.warn_of_old_node if e.old_node?
      raise
    end

    # Returns nil if the job keeps its priority.
    def promote(priority)
      @client.call("PROMOTE", @job.id, "PRIORITY", priority).nonzero?
    rescue Error
      nil
    end

    # The new job is added first, so a crash in between causes a duplicate.
    def retry_as_new_job(how, delay, reason)
      if how.successor
        how.successor.call
      else
        fields = @client.show(@job) or raise Error, "no node shows it, or the user lacks +show"
        tries = @job.tries + (how.free? ? 0 : 1)
        return bury(reason) if fields["max-tries"].between?(1, tries)

        add_successor(fields, delay, tries: tries, **{ body: how.body, ttl: how.ttl, priority: how.priority }.compact)
      end
      acknowledge
    rescue Error => e
      repeat_unchanged(delay, e)
    end

    def repeat_unchanged(delay, error)
      @logger.error("disqo: the retry of job #{@job.id} of queue #{@job.queue} was not stored: #{error.message}")
      return bury("its retry was refused with #{error.code}") if error.is_a?(Refused) && error.permanent?

      postpone([delay, Retry::PAUSE].max)
    end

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

    def add_successor(fields, delay, body: @job.body, tries: @job.tries, **changes)
      backoff = fields.values_at("backoff-base", "backoff-max") if fields["backoff-base"].positive?
      maxtries = [fields["max-tries"] - tries, 1].max if fields["max-tries"].positive?
      @client.add(@job.queue, body, delay: delay, retry: fields["retry"], priority: fields["priority"],
                                    replicate: fields["repl"], backoff: backoff, maxtries: maxtries,
                                    keep: fields["keep"]&.nonzero?, group: fields["group"], followup: true, **changes)
    end

    # If the broker cannot extend the TTL, a new job replaces this one, and its group does not wait.
    def prolong(fields, delay, group)
      ttl = [delay + @job.settings.fetch("ttl", Timing::USUAL_TTL), Timing::TTL_MAX].min
      offer("NACK", "DELAY", delay, "FREE", *("GROUP" if group), "TTL", ttl)
    rescue Error
      replace(fields, delay)
    end

    def replace(fields, delay)
      add_successor(fields, delay)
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
    # A reason that is too long for a node is cut.
    def persist(command, *options)
      failures = 0
      begin
        @client.tell(@job, command, *options)
      rescue Error => e
        shortened = Reason.shortened(options, e)
        raise unless shortened || yield(e)

        shortened ? options = shortened : sleep(Timing.pause(failures += 1, LONGEST_PAUSE))
        retry
      end
    end
  end
end

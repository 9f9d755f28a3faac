# frozen_string_literal: true

require_relative "errors"
require_relative "timing"

module Disqo
  # Settlement tells the broker how a delivery has ended. It raises no Error: if no node hears it, the job comes again.
  class Settlement
    LONGEST_BACKOFF = 300 # seconds that a failed job waits, if it has no BACKOFF of its own
    LONGEST_PAUSE = 5     # seconds between two attempts to tell the broker

    # Attempts go on until lease_ends, by the clock of Timing.
    def initialize(client, job, lease_ends:, logger:)
      @client = client
      @job = job
      @lease_ends = lease_ends
      @logger = logger
    end

    # Any node takes an ACKJOB, and even a late one saves a second run. So it is repeated as long as the worker runs.
    def acknowledge = tell("ACKJOB") { !@job.stopping? }

    def bury(reason) = tell("BURY", "REASON", reason)

    # Without a BACKOFF of its own, a job comes again at once after its first failure, and later each time after that.
    def nack(reason)
      return tell("NACK", "REASON", reason) if @job.tries.zero?

      own_backoff = @client.show(@job)&.fetch("backoff-base")&.positive?
      delay = [2**[@job.tries - 1, 16].min, LONGEST_BACKOFF].min
      tell("NACK", *(["DELAY", delay] unless own_backoff), "REASON", reason)
    end

    # Returns a job that was not done. It uses up no try.
    def give_back = tell("NACK", "FREE")

    # Returns the job after a delay. No command extends a TTL, so a job that would expire meanwhile is replaced, unless
    # its producer chose a short TTL as a deadline.
    def postpone(seconds)
      return if @job.taken?
      return give_back unless seconds.positive?

      delay = seconds.ceil.clamp(1, Timing::TTL_MAX - Timing::USUAL_TTL)
      fields = @client.show(@job) if @job.retries?
      if fields && !deadline? && fields["ttl"] <= delay + fields["retry"]
        replace(fields, delay)
      elsif fields && fields["ttl"] <= delay
        @logger.error("disqo: job #{@job.id} of queue #{@job.queue} is dead: it was postponed beyond its TTL")
        bury("postponed beyond its TTL")
      else
        tell("NACK", "DELAY", delay, "FREE")
      end
    end

    private

    # The last four digits of an id are the job's TTL in minutes.
    def deadline? = @job.id[-4..].hex < Timing::USUAL_TTL / 60

    def replace(fields, delay)
      backoff = fields.values_at("backoff-base", "backoff-max") if fields["backoff-base"].positive?
      maxtries = [fields["max-tries"] - @job.tries, 1].max if fields["max-tries"].positive?
      @client.add(@job.queue, @job.body, delay: delay, retry: fields["retry"], priority: fields["priority"],
                                         replicate: fields["repl"], backoff: backoff, maxtries: maxtries)
      acknowledge
    rescue Error => e
      @logger.error("disqo: job #{@job.id} of queue #{@job.queue} cannot be postponed beyond its TTL: #{e.message}")
      nack("cannot be postponed beyond its TTL")
    end

    # Sends a command until a node takes it. After the end of the lease, the block says whether to go on.
    def tell(command, *options)
      return if @job.taken? && command != "ACKJOB" # the job's end is not ours to tell

      failures = 0
      begin
        @client.tell(@job, command, *options)
      rescue Error => e
        in_time = Timing.now < @lease_ends || (block_given? && yield)
        if in_time && !(e.is_a?(Refused) && e.permanent?)
          sleep(Timing.pause(failures += 1, LONGEST_PAUSE))
          retry
        end
        @logger.error("disqo: no node took #{command} #{@job.id}, so the job comes again: #{e.message}")
      end
    end
  end
end

# frozen_string_literal: true

require_relative "errors"
require_relative "timing"

module Disqo
  # Lease keeps a job from other workers while its handler runs. WORKING answers how long that is. So the first one is
  # sent soon, and the next ones after a third of the time. Only the broker's word ends the attempts: after an outage,
  # the job is still ours unless it was delivered again.
  class Lease
    FIRST_BEAT = 0.3    # seconds; RETRY is at least 1
    AFTER_FAILURE = 0.2 # seconds
    USUAL_RETRY = 300   # seconds; what the broker gives if the producer says nothing
    SHORTEST_RETRY = 1  # seconds

    # When another worker may get the job, by the clock of Timing.
    attr_reader :ends

    def initialize(client, job)
      @client = client
      @job = job
      @begun = Timing.now
      @ends = @begun + USUAL_RETRY
      @known = false
      @mutex = Mutex.new
      @wake = ConditionVariable.new
      @stopped = false
      @thread = Thread.new { keep }
    end

    # Ends the messages, and waits for the last one: a WORKING after the end of the job would do harm.
    def stop
      @mutex.synchronize do
        @stopped = true
        @wake.signal
      end
      @thread.join
    end

    private

    def keep
      return unless @job.retries? # a job that is delivered at most once has no lease

      wait = FIRST_BEAT
      wait = beat while wait && !stopped_within?(wait)
    end

    def stopped_within?(seconds)
      over = Timing.now + seconds
      @mutex.synchronize do
        @wake.wait(@mutex, [over - Timing.now, 0].max) until @stopped || Timing.now >= over
        @stopped
      end
    end

    # Sends WORKING. Returns the time until the next one, or nil if there is none.
    def beat
      asked = Timing.now
      seconds = @client.tell(@job, "WORKING")
      return lose if seconds.zero?

      last_until(asked + seconds)
      seconds / 3.0
    rescue Refused => e
      refused(e)
    rescue Error
      failed
    end

    def refused(error)
      return lose if error.code == "NOJOB"
      return failed unless error.code == "TOOLATE"

      # Disqo 0.2 renews no lease after half of the TTL. The node may be upgraded before the lease is over.
      last_until(@begun + (@client.show(@job)&.fetch("retry") || USUAL_RETRY)) unless @known
      SHORTEST_RETRY
    end

    # If no node has told the RETRY yet, the handler must reckon with the shortest one.
    def failed
      @job.lease_ends = @begun + SHORTEST_RETRY unless @known
      AFTER_FAILURE
    end

    def last_until(time)
      @known = true
      @job.lease_ends = @ends = time
    end

    def lose
      @job.lose
      @client.logger.warn("disqo: job #{@job.id} of queue #{@job.queue} still runs here, but its lease is lost")
      nil
    end
  end
end

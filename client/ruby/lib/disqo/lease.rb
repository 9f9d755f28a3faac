# frozen_string_literal: true

require_relative "errors"
require_relative "progress"
require_relative "timing"

module Disqo
  # Lease keeps a job from other workers while its handler runs. WORKING answers how long that is. So the first one is
  # sent soon, and the next ones after a third of the time or LONGEST_BEAT. Only the broker's word ends the attempts:
  # after an outage, the job is still ours unless it was delivered again. A change of the job's progress causes an
  # earlier WORKING.
  class Lease
    FIRST_BEAT = 0.3    # seconds; RETRY is at least 1
    LONGEST_BEAT = 4    # seconds; a handler must learn of a cancellation, and a load balancer see no idle connection
    AFTER_FAILURE = 0.2 # seconds
    USUAL_RETRY = 300   # seconds; what the broker gives if the producer says nothing
    SHORTEST_RETRY = 1  # seconds

    # When another worker may get the job, by the clock of Timing.
    attr_reader :ends

    attr_reader :job

    # The lease gets its thread from the LeaseWatch, and only if it lasts until the first WORKING.
    def initialize(client, job, watch)
      @client = client
      @job = job
      @begun = Timing.now
      @ends = @begun + USUAL_RETRY
      @known = false
      @mutex = Mutex.new
      @wake = ConditionVariable.new
      @stopped = false
      @watch = watch
      @thread = nil
      watch.add(self) if job.retries? # a job that is delivered at most once has no lease
    end

    # When the first WORKING is due, by the clock of Timing.
    # @rbs () -> Float
    def first_due = @begun + FIRST_BEAT

    # @rbs () -> void
    def start = @thread = Thread.new { keep }

    # Ends the messages, and waits for the last one: a WORKING after the end of the job would do harm.
    def stop
      @watch.delete(self)
      return unless @thread

      @mutex.synchronize do
        @stopped = true
        @wake.signal
      end
      @thread.join
    end

    private

    def keep
      due = first_due
      until stopped_within?([due - Timing.now, Progress::INTERVAL].min)
        next unless Timing.now >= due || progress.changed?

        wait = beat or break
        due = Timing.now + wait
      end
    end

    # @rbs () -> Progress
    def progress = @progress ||= Progress.new(@job)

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
      seconds = @client.tell(@job, "WORKING", *progress.options)
      return lose if seconds.zero?

      last_until(asked + seconds)
      [seconds / 3.0, LONGEST_BEAT].min
    rescue Refused => e
      e.code == "NOJOB" ? lose : failed
    rescue Error
      failed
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
      @client.logger.warn("disqo: #{@job.label} still runs here, but its lease is lost: " \
                          "it was cancelled, or another worker has it")
      nil
    end
  end
  private_constant :Lease
end

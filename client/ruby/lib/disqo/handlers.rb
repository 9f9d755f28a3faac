# frozen_string_literal: true

require_relative "timing"

module Disqo
  # Handlers knows the jobs that a worker's threads run or are about to run. So no job gets two handlers, stuck handlers
  # are reported, and a stop can give the remaining jobs back. It is safe for concurrent use.
  class Handlers
    STUCK_AFTER = 5    # seconds after its time limit at which a handler is stuck
    REMINDER = 60      # seconds between two lines about the same stuck handlers
    LONGEST_DELAY = 10 # seconds for which a job waits for its earlier handler
    NAMED_MAX = 10     # jobs in one line

    # came_again and stuck say what is logged already.
    Entry = Struct.new(:lease, :thread, :came_again, :stuck) do
      # @rbs () -> Job
      def job = lease.job
    end

    # @rbs (Integer, Log) -> void
    def initialize(size, log)
      @size = size
      @log = log
      @entries = {} # by key; at most one for each thread
      @remind_at = 0
      @mutex = Mutex.new
    end

    # Gives the job of a lease to this thread, unless another thread has an earlier delivery. Returns whether it does.
    # @rbs (Lease) -> bool
    def claim(lease)
      @mutex.synchronize { (@entries[key(lease.job)] ||= Entry.new(lease, Thread.current)).lease.equal?(lease) }
    end

    # Call it before the job is reported, because its retry may arrive at once.
    # @rbs (Job) -> void
    def release(job)
      entry = @mutex.synchronize { @entries.delete(key(job)) if @entries[key(job)]&.job.equal?(job) }
      @log.warn("disqo: the stuck handler of #{job.label} has ended after all") if entry&.stuck
    end

    # Returns the seconds for which a job goes back if claim has refused it.
    # @rbs (Job) -> Integer
    def defer(job)
      earlier = @mutex.synchronize { @entries[key(job)] } or return 1
      news = @mutex.synchronize { earlier.came_again = true unless earlier.came_again }
      @log.warn("disqo: #{earlier.job.label} came again while its handler still runs here, so it goes back") if news
      (Timing.now - (earlier.job.cancelled_at || Timing.now)).floor.clamp(1, LONGEST_DELAY)
    end

    # Logs the stuck handlers if there is a new one, or it is time for a reminder. One thread calls it regularly.
    # @rbs () -> void
    def check
      jobs = @mutex.synchronize do
        stuck = @entries.values.select { |entry| stuck?(entry.job) }
        return if stuck.empty? || (stuck.all?(&:stuck) && Timing.now < @remind_at)

        stuck.each { |entry| entry.stuck = true }.map(&:job)
      end
      @remind_at = Timing.now + REMINDER
      @log.error("disqo: #{jobs.size} of #{@size} handlers are stuck after their time limit: #{names(jobs)}" \
                 "#{'. This worker cannot work any more: restart it' if jobs.size >= @size}")
    end

    # The threads that have a job.
    # @rbs () -> Array[Thread]
    def threads = entries.map(&:thread)

    # @rbs () -> Array[Thread]
    def stuck_threads = entries.select { |entry| stuck?(entry.job) }.map(&:thread)

    # The leases of the jobs that are not stuck.
    # @rbs () -> Array[Lease]
    def leases = entries.reject { |entry| stuck?(entry.job) }.map(&:lease)

    # @rbs (Array[Job]) -> String
    def names(jobs) = [*jobs.first(NAMED_MAX).map(&:label), *("..." if jobs.size > NAMED_MAX)].join(", ")

    private

    # @rbs () -> Array[Entry]
    def entries = @mutex.synchronize { @entries.values }

    # A job with RETRY 0 cannot go back, so each of its deliveries runs.
    # @rbs (Job) -> (String | Job)
    def key(job) = job.retries? ? job.id : job

    # @rbs (Job) -> bool
    def stuck?(job) = job.timed_out? && Timing.now >= job.timed_out_at + STUCK_AFTER
  end
  private_constant :Handlers
end

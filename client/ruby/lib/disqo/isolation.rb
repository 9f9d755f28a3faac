# frozen_string_literal: true

require_relative "timing"

module Disqo
  # Isolation lets a suspect, a job that may have killed a worker, run alone in its worker. If it kills this one too, no
  # other job loses a try. Jobs may depend on each other, so the isolation has a time limit, and pauses while a handler
  # waits for another job.
  class Isolation
    STOP_POLL = 0.1 # seconds; a signal handler stops the worker, and may not take the lock to wake its threads
    LIMIT = 600     # seconds for which a suspect waits for other jobs, and then they for it

    # Runs a block that waits for another job. If this thread runs a handler, its worker starts any job meanwhile.
    # @rbs [T] () { () -> T } -> T
    def self.suspend(&block)
      isolation = Thread.current.thread_variable_get(:disqo_isolation)
      isolation ? isolation.suspend(&block) : yield
    end

    # last_try is the option of Worker.new.
    # @rbs (Worker, Proc?) -> void
    def initialize(worker, last_try)
      @worker = worker
      @last_try = last_try
      @mutex = Mutex.new
      @changed = ConditionVariable.new
      @busy = {}.compare_by_identity # the threads that fetch, run or report a job
      @alone = nil # the thread that has a suspect
      @ends = 0    # when that thread stops holding up the others
      @waiting = 0 # handlers that wait for another job
    end

    # Waits until no thread has a suspect, or the worker stops. The block then fetches, runs and reports jobs until
    # suspect_here? is true.
    # @rbs [T] () { () -> T } -> T
    def share
      Thread.current.thread_variable_set(:disqo_isolation, self)
      @mutex.synchronize do
        wait_until { !exclusive? }
        @busy[Thread.current] = true
      end
      yield
    ensure
      ignore(Thread.current)
    end

    # Lets a thread hold up no other until it calls share again. A handler that is past its time limit may never end.
    # @rbs (Thread) -> void
    def ignore(thread)
      @mutex.synchronize do
        @busy.delete(thread)
        @alone = nil if @alone == thread
        @changed.broadcast
      end
    end

    # Whether the job that this thread has fetched may start. For a suspect, it first waits for the other threads.
    # @rbs (Job) -> bool
    def admit?(job)
      suspect = suspect?(job)
      @mutex.synchronize do
        return false if exclusive?
        return true unless suspect

        @alone = Thread.current
        @ends = Timing.now + LIMIT
        wait_until { @busy.size == 1 || !exclusive? || @alone != Thread.current }
        @ends = Timing.now + LIMIT
      end
      !@worker.stopping? && !job.taken?
    end

    # Whether a thread has a suspect.
    # @rbs () -> bool
    def suspect_here? = !@alone.nil?

    # @rbs [T] () { () -> T } -> T
    def suspend
      @mutex.synchronize { @waiting += 1 }
      yield
    ensure
      @mutex.synchronize { @waiting -= 1 }
    end

    private

    # @rbs () -> bool
    def exclusive? = !@alone.nil? && @waiting.zero? && Timing.now < @ends

    # One loss is usually no fault of the job. It counts only if the next one may be the last.
    # @rbs (Job) -> bool
    def suspect?(job)
      return job.workers_lost > 1 unless job.workers_lost == 1
      return true if job.crashes == 1 || @last_try&.call(job)

      limit = job.maxtries
      limit.nil? || limit.between?(1, job.tries + 1)
    end

    # @rbs () { () -> bool } -> void
    def wait_until
      @changed.wait(@mutex, STOP_POLL) until yield || @worker.stopping?
    end
  end
  private_constant :Isolation
end

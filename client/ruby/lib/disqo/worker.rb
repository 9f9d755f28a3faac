# frozen_string_literal: true

require_relative "client"
require_relative "done_hook"
require_relative "handlers"
require_relative "isolation"
require_relative "lease"
require_relative "lease_watch"
require_relative "log"
require_relative "reason"
require_relative "settlement"
require_relative "signals"
require_relative "stop"
require_relative "supply"
require_relative "time_limit"

module Disqo
  # Worker gets jobs, and calls a block for each. The job is done when the block returns. If it raises an error, the job
  # comes again after a back-off, until its MAXTRIES are used up; with Bury it is dead at once.
  #
  # Each thread gets one job at a time. So no job waits here while its lease runs, unless it must run alone. A thread
  # fetches its next job in the write that acknowledges the last one, and threads that are ready at once share a write.
  class Worker
    LONGEST_PAUSE = 5 # seconds after an error
    LAST_WAIT = 5     # seconds for handlers to end after Stopped

    # Which interrupts reach a handler.
    EXPOSED = { Stopped => :immediate }.freeze
    SPARED = { Stopped => :never, TimedOut => :immediate }.freeze
    STUCK_POLL = 0.25 # seconds between two looks for stuck handlers
    private_constant :LONGEST_PAUSE, :LAST_WAIT, :EXPOSED, :SPARED, :STUCK_POLL

    # The error of a job whose handler ended its thread, with Thread.exit or Thread#kill.
    class ThreadKilled < StandardError; end

    # queues:: in order of preference: a backlog in the first queue holds up the others
    # round_robin:: whether the queues take turns instead
    # stop_time:: seconds that running jobs may take when the worker stops
    # held:: whether a job returns to its queue as soon as this process is gone, and not only when RETRY is over. It
    #        also returns if its connection breaks: then it is lost, and another worker may have it
    # done:: is called with job, seconds and error (or nil) after each job, for metrics. While it returns within a
    #        millisecond, the thread's next job is fetched before it is called
    # last_try:: private to disqo-worker: says for a job whether a limit that the broker does not know allows no
    #            further try
    # time_limit:: seconds after which the block gets TimedOut, and its job has failed; by default there is no limit
    def initialize(client, queues:, threads: 5, stop_time: 25, held: false, logger: client.logger, done: nil,
                   round_robin: false, last_try: nil, time_limit: nil, &handler)
      raise ArgumentError, "a worker needs a block" unless handler
      raise ArgumentError, "a worker needs names of queues" if queues.empty? || queues.any? { |q| q.to_s.empty? }
      raise ArgumentError, "a worker needs threads" unless threads.positive?

      @client = client
      @supply = Supply.new(client, queues: queues, round_robin: round_robin, threads: threads, held: held)
      @threads = threads
      @stop_time = stop_time
      @time_limit = checked_limit(Options.value(time_limit))
      @logger = Log.new(logger)
      @done = DoneHook.new(done, @logger)
      @isolation = Isolation.new(self, last_try)
      @handler = handler
      @handlers = Handlers.new(threads, @logger)
      @stop = Stop.new(@handlers, @logger, stop_time: stop_time, last_wait: LAST_WAIT)
      @running = []
      @succeeded = {} # by id: the settlements of jobs whose success no node has accepted yet
      @mutex = Mutex.new
    end

    # Gets and does jobs until stop is called or one of the signals comes. Then it waits for the jobs that run, and
    # gives the others back. It returns even if a handler ignores Stopped; that handler's thread runs on. Raises an
    # error only if the worker cannot work at all, for example because of a wrong password.
    def run(signals: %w[INT TERM])
      @pid = Process.pid
      traps = Signals.new(signals) { |name| @stop.signal(name) }
      @stop_wait = Thread.new { @stop.await } # joining it is a wait with a timeout
      @leases = LeaseWatch.new
      @threads.times { start_thread }
      @handlers.check until @stop_wait.join(@time_limit && STUCK_POLL)
      @stop.finish(@mutex.synchronize { @running }, ctrl_c: traps.interrupt?) { |lease| abandon(lease) }
      raise @error if @error
    ensure
      stop
      traps&.restore
      @leases&.close
    end

    # Makes run end. A signal handler may call it.
    def stop
      @stop.request
      nil
    end

    # Whether the worker takes no more jobs.
    def stopping? = @stop.requested?

    # Whether the time to stop is over, so that handlers get Stopped.
    # @api private
    def cut_off? = @stop.cut_off?

    private

    # @rbs (untyped) -> Float?
    def checked_limit(seconds)
      return if seconds.nil?
      return [seconds.to_f, Timing::TTL_MAX.to_f].min if seconds.is_a?(Numeric) && seconds.positive?

      raise ArgumentError, "a time limit is a positive number of seconds, or nil for none, not #{seconds.inspect}"
    end

    def start_thread
      @mutex.synchronize do
        next if stopping?

        # A thread inherits the mask, so Stopped reaches it only while the handler runs.
        thread = Thread.handle_interrupt(Stopped => :never) { Thread.new { work } }
        @running = [*@running.select(&:alive?), thread]
      end
    end

    # Gives a job back while its thread hangs on. That thread then treats the lease as lost.
    # @rbs (Lease) -> void
    def abandon(lease)
      give_back(lease.job, lease)
      lease.job.lose
    end

    # The life of a thread. If a handler kills it, another one takes its place.
    def work
      failures = 0
      until stopping?
        failures = @isolation.share { stopping? ? 0 : step(failures) }
        @stop_wait.join(Timing.pause(failures, LONGEST_PAUSE)) if failures.positive?
      end
    rescue Exception => e # rubocop:disable Lint/RescueException
      raise if forked?

      @error = e
      stop
    ensure
      start_thread unless exiting?
    end

    # When the process exits, Ruby kills all other threads. A child that has left the handler exits too.
    def exiting? = forked? || !Thread.main.alive?

    def forked? = Process.pid != @pid

    # Gets and does jobs, as long as the acknowledgement of one brings the next.
    # Returns the number of failures in a row.
    def step(failures)
      lease = fetch
      lease = receive(lease.job, lease) while lease
      0
    rescue Refused => e
      raise if e.permanent?

      @logger.warn("disqo: GETJOB was refused, and is repeated: #{e.message}") if failures.zero?
      failures + 1
    rescue Unreachable, Unanswered
      failures + 1
    end

    # @rbs () -> Lease?
    def fetch
      job = @supply.take || (@supply.wait unless stopping?)
      lease_of(job) if job
    end

    # Makes a fetched job this worker's. Its lease is renewed from now on, even if the done hook keeps it waiting.
    # @rbs (Job) -> Lease
    def lease_of(job)
      job.worker = self
      Lease.new(@client, job, @leases)
    end

    # Does a job, and returns the lease of the next one if there is any.
    # After an outage, a job can arrive again before the thread that has run it repeats its report.
    def receive(job, lease)
      if (earlier = @mutex.synchronize { @succeeded[job.id] })
        lease.stop
        earlier.complete
        return
      end
      return defer(job, lease) unless @handlers.claim(lease)
      return perform(job, lease) if may_start?(job)

      give_back(job, lease)
      nil
    ensure
      release(job)
    end

    # Gives a job back whose earlier delivery still has a handler here.
    # @rbs (Job, Lease) -> nil
    def defer(job, lease)
      lease.stop
      settlement(job, lease.ends).give_back_for(@handlers.defer(job))
      nil
    end

    # @rbs (Job) -> void
    def release(job)
      @handlers.release(job) unless exiting?
      @client.release(job) if job.held && !forked?
    end

    # A job that is delivered at most once cannot go back. No job runs beside that of a worker with one thread.
    def may_start?(job)
      return true unless job.retries?
      return false if stopping?

      @threads == 1 || @isolation.admit?(job)
    end

    def give_back(job, lease)
      @handlers.release(job)
      lease.stop
      settlement(job, lease.ends).give_back
    end

    def perform(job, lease)
      started = Timing.now
      error = ThreadKilled.new("the handler's thread was killed") # unless handle returns
      limit = (start_limit(job, lease) if @time_limit)
      begin
        error = handle(job)
        leave_child(error) if forked?
      ensure
        following = conclude(job, lease, limit, error, Timing.now - started) unless exiting?
      end
      following
    end

    # @rbs (Job, Lease) -> TimeLimit
    def start_limit(job, lease)
      thread = Thread.current
      TimeLimit.new(@time_limit, job, @leases) do |excess|
        @isolation.ignore(thread)
        time_out(job, lease, excess)
      end
    end

    # Runs in the thread of the TimeLimit, perhaps while the handler hangs on.
    # @rbs (Job, Lease, TimedOut) -> void
    def time_out(job, lease, error)
      lease.stop
      return log_end(job, error) if job.taken?

      settlement(job, lease.ends).nack(Reason.of(error))
      log_failure(job, error)
    end

    # Returns the error of the handler, whatever its class: a thread must survive each of them.
    def handle(job)
      Thread.handle_interrupt(spare(job) ? SPARED : EXPOSED) { @handler.call(job) }
      nil
    rescue Exception => e # rubocop:disable Lint/RescueException
      e
    end

    # A job that cannot go back may arrive when little or none of the time to stop is left. It gets all the time until
    # run returns. Returns whether this is such a job.
    # @rbs (Job) -> bool
    def spare(job)
      return false if !stopping? || job.retries?

      job.spared_until = Timing.now + @stop_time + LAST_WAIT
      true
    end

    # After a fork without a block, the child leaves the handler too. The job and the worker are those of its parent.
    def leave_child(error)
      raise error || SystemExit
    end

    # Reports how the job has ended, and returns the lease of the next one if that has brought one.
    def conclude(job, lease, limit, error, seconds)
      @handlers.release(job)
      error = limit&.stop || error # the handler may have swallowed TimedOut, or wrapped it in another error
      stopped = stopped?(job, error)
      lease.stop
      if error.nil? && !stopped && !job.reported_lost?
        following = complete(job, settlement(job, lease.ends))
      elsif !job.timed_out?
        settle(job, settlement(job, lease.ends), error, stopped)
      end
      call_hook(job, seconds, error, following)
      following
    end

    # If the hook ends its thread or outlasts a stop, the next job must not stay here.
    # @rbs (Job, Float, Exception?, Lease?) -> void
    def call_hook(job, seconds, error, following)
      @handlers.claim(following) if following
      @done.call(job, seconds, error)
      returned = true
    ensure
      if following && !returned && !exiting?
        give_back(following.job, following)
        release(following.job)
      end
    end

    # Whether the handler may have ended because the worker stops.
    # @rbs (Job, Exception?) -> bool
    def stopped?(job, error)
      return true if job.cut_off? # the handler may have swallowed Stopped, or wrapped it in another error

      job.reported_stopping? && job.retries? && !error.is_a?(Bury) && !error.is_a?(Fail)
    end

    def settlement(job, lease_ends) = Settlement.new(@client, job, lease_ends: lease_ends, logger: @logger)

    # A cancelled handler may still say how its job goes on. However else it ends, the job goes back.
    def settle(job, settlement, error, stopped)
      if error.is_a?(Postpone)
        settlement.postpone(error.seconds, group: error.group?, for_room: error.is_a?(NoRoom))
      elsif error.is_a?(Retry)
        settlement.retry_in(error.seconds, Reason.of(error), error)
      elsif job.taken?
        log_end(job, error)
      elsif stopped || job.reported_lost?
        why = stopped ? "the worker stops" : "its lease was lost"
        @logger.warn("disqo: #{job.label} is given back, because #{why}")
        settlement.give_back
      elsif error.is_a?(Fail)
        settlement.fail_for_good(Reason.of(error))
      else
        error.is_a?(Bury) ? settlement.bury(Reason.of(error)) : settlement.nack(Reason.of(error))
        log_failure(job, error)
      end
    end

    # Returns the lease of the next job, if the acknowledgement has brought one.
    def complete(job, settlement)
      result = settlement.result
      @mutex.synchronize { @succeeded[job.id] = settlement }
      accepted, following = @supply.acknowledge(job, result, free: free?(job))
      following = complete_alone(settlement, following) unless accepted
      lease_of(following) if following
    ensure
      @mutex.synchronize { @succeeded.delete(job.id) }
    end

    # Repeats a report. The next job must not wait for that, so it goes back. Returns that job if it cannot go back.
    # @rbs (Settlement, Job?) -> Job?
    def complete_alone(settlement, following)
      returned = (following if following&.retries?)
      if returned
        returned.worker = self
        settlement(returned, Timing.now).give_back
      end
      settlement.complete
      following unless returned
    ensure
      release(returned) if returned # not earlier, because its connection may hold the finished job too
    end

    # Whether this thread could start another job right after its report. Past a time limit, it has left the isolation.
    # @rbs (Job) -> bool
    def free?(job) = @done.quick? && !stopping? && !@isolation.suspect_here? && !job.timed_out?

    def log_failure(job, error)
      origin = (error.cause if error.is_a?(Bury)) || error
      @logger.error("disqo: #{job.label} failed, try #{job.tries + 1}: " \
                    "#{Reason.first_line(error)} (#{Log.text(origin.backtrace&.first)})")
    end

    # A delivery that is over cannot fail, and its handler may have ended for that reason.
    # @rbs (Job, Exception?) -> void
    def log_end(job, error)
      @logger.info("disqo: #{job.label} has ended without its lease" \
                   "#{": #{Reason.first_line(error)}" if error}")
    end
  end
end

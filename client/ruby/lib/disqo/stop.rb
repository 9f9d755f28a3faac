# frozen_string_literal: true

require_relative "errors"
require_relative "timing"

module Disqo
  # Stop ends the work of a worker's threads in a bounded time, whatever their handlers do: it waits for the stop time,
  # cancels them, waits a little more, and gives the remaining jobs back. It never waits for stuck handlers.
  #
  # A signal handler may call request and signal, so they take no lock.
  class Stop
    HURRIED_WAIT = 1   # seconds for handlers to end after a second Ctrl-C
    SAME_PRESS = 0.05  # seconds in which a SIGINT is a copy of the first signal, which a launcher has forwarded
    GIVE_BACK_TIME = 2 # seconds for the broker to take the remaining jobs back
    POLL = 0.05        # seconds

    # The times are seconds before and after the cancellation.
    # @rbs (Handlers, Log, stop_time: Numeric, last_wait: Numeric) -> void
    def initialize(handlers, log, stop_time:, last_wait:)
      @handlers = handlers
      @log = log
      @stop_time = stop_time
      @last_wait = last_wait
      # Closing a queue is allowed in a signal handler. Unlike a pipe, it is not shared with a forked process.
      @requested = Queue.new
      @cut_off = false
      @signal = nil # the name of the signal that began the stop
      @signalled_at = -Float::INFINITY
      @hurried_at = Float::INFINITY
    end

    # @rbs () -> void
    def request = @requested.close

    # @rbs () -> bool
    def requested? = @requested.closed?

    # Returns when the stop is requested.
    # @rbs () -> void
    def await = @requested.pop

    # Whether the handlers are cancelled.
    # @rbs () -> bool
    def cut_off? = @cut_off

    # Only SIGINT ends the wait, because supervisors send SIGTERM more than once.
    # @rbs (String) -> void
    def signal(name)
      if !requested?
        @signal = name
        @signalled_at = Timing.now
        request
      elsif name == "INT" && Timing.now - @signalled_at > SAME_PRESS
        @hurried_at = [@hurried_at, Timing.now].min
      end
    end

    # Carries out the stop. The block gives the job of a lease back. ctrl_c says whether SIGINT is handled.
    # @rbs (Array[Thread], ctrl_c: bool) { (Lease) -> void } -> void
    def finish(threads, ctrl_c:, &give_back)
      announce(ctrl_c)
      wait(threads, @stop_time, hurried: 0)
      @cut_off = true
      threads.each { |thread| thread.raise(Stopped, "the worker stops") }
      wait(threads, @last_wait, hurried: HURRIED_WAIT)
      others = threads - @handlers.threads
      over = Timing.now + GIVE_BACK_TIME
      abandon(@handlers.leases.reject { |lease| lease.job.timed_out? }, over, &give_back)
      # So soon after the first signal, a GETJOB may still be waiting, and get one of these jobs.
      others.each { |thread| thread.join([over - Timing.now, 0].max) } if @hurried_at.finite?
      left = threads.count(&:alive?)
      @log.warn("disqo: the worker has stopped, but #{left} of its threads still run") if left.positive?
    end

    private

    # @rbs (bool) -> void
    def announce(ctrl_c)
      jobs = @handlers.leases.map(&:job)
      stops = "disqo: the worker stops#{" after SIG#{@signal}" if @signal}"
      if jobs.any?
        @log.warn("#{stops}, and waits up to #{format('%.10g', @stop_time)} s for #{jobs.size} running " \
                  "#{jobs.one? ? 'job' : 'jobs'}: #{@handlers.names(jobs)}" \
                  "#{'; press Ctrl-C again to stop now' if ctrl_c}")
      elsif @signal
        @log.info(stops)
      end
    end

    # Waits for so many seconds, but at most for those in hurried after a second Ctrl-C.
    # @rbs (Array[Thread], Numeric, hurried: Numeric) -> void
    def wait(threads, seconds, hurried:)
      over = Timing.now + seconds
      loop do
        @handlers.check
        pending = (threads - @handlers.stuck_threads).find(&:alive?)
        left = [over, @hurried_at + hurried].min - Timing.now
        break unless pending && left.positive?

        pending.join([left, POLL].min)
      end
    end

    # Each job gets a thread, so that a node that does not answer holds up neither the other jobs nor the stop. Such a
    # thread ends with the timeouts of its one attempt.
    # @rbs (Array[Lease], Float) { (Lease) -> void } -> void
    def abandon(leases, over, &give_back)
      senders = leases.map do |lease|
        fate = lease.job.retries? ? "is given back" : "cannot go back with RETRY 0"
        @log.warn("disqo: #{lease.job.label} #{fate}: the worker stops, and its handler or hook has not ended")
        Thread.new { give_back.call(lease) if lease.job.retries? }
      end
      senders.zip(leases) do |sender, lease|
        next if sender.join([over - Timing.now, 0].max)

        @log.error("disqo: no node has taken #{lease.job.label} back in time, so it comes again when its lease ends")
      end
    end
  end
  private_constant :Stop
end

# frozen_string_literal: true

module Disqo
  # The base of the errors that come from the broker or the way to it.
  class Error < StandardError; end

  # No node took the command, so it was not executed.
  class Unreachable < Error; end

  # The command was sent, but no reply came. It may have been executed.
  class Unanswered < Error; end

  # The broker answered with an error. The code is its first word, for example PAUSED, MAXLEN, OOM or NOREPL.
  # MAXLEN says that the queue is full, also if a quota is used up. Its methods follow the table of errors in the
  # client contract.
  class Refused < Error
    # After Client#add_all: the ids of the jobs, with nil for those that were refused.
    attr_accessor :ids

    def code = message[/\A\S+/]

    # Whether another node, or this one later, may take the command.
    # @api private
    def elsewhere? = %w[LEAVING LOADING].include?(code) || crowded?

    # Whether the node stops. It closes the connection, and has executed neither this command nor a later one.
    # @api private
    # @rbs () -> bool
    def stopping? = message.start_with?("LEAVING This node is stopping")

    # Whether the node works, but has no room for the command now.
    # @api private
    # @rbs () -> bool
    def full? = %w[OOM MISCONF].include?(code) || (code == "NOREPL" && message.include?("out of memory"))

    # Whether the command may have been executed despite the error. Repeat ADDJOB only with a key then.
    def uncertain? = !full? && message.start_with?("NOREPL", "INCOMPLETE", "ERR the leader has failed")

    # Whether the command was not executed, and this node may take it in a moment.
    # @api private
    def again? = %w[TRYAGAIN UNBLOCKED].include?(code)

    # Whether a failover or an outage has caused the error.
    # @api private
    def outage? = again? || uncertain? || elsewhere?

    # Whether the command or the user's rights are wrong, so that repeating it does not help.
    # @api private
    def permanent? = !outage? && !full? && !%w[PAUSED MAXLEN].include?(code)

    private

    def crowded? = message.start_with?("ERR max number of clients")
  end

  # A handler raises Bury to make its job dead: the job is kept, but it does not come again by itself.
  class Bury < StandardError; end

  # A handler raises Fail to end its job for good, without leaving a dead job. BREAKER counts the failure, and a kept
  # job shows the message.
  class Fail < StandardError; end

  # A handler raises Postpone to get its job again after so many seconds. That is no failure.
  #
  # With group: true, no job of the same group is delivered meanwhile, as after HTTP 429. The queue must have FAIR,
  # ORDERED or a limit for groups; otherwise only the job waits, and the worker logs an error.
  class Postpone < StandardError
    attr_reader :seconds

    def initialize(seconds, group: false)
      raise ArgumentError, "no number of seconds: #{seconds.inspect}" unless seconds.is_a?(Numeric) && seconds.finite?

      super("postponed for #{seconds} s")
      @seconds = seconds
      @group = group
    end

    def group? = @group
  end

  # The broker has no room for the next step of a job.
  class NoRoom < Postpone; end
  private_constant :NoRoom

  # A handler raises Retry to fail its job, and get it again after so many seconds.
  class Retry < StandardError
    attr_reader :seconds, :body, :ttl

    # @api private
    attr_reader :priority, :successor

    # body:: replaces the job's body
    # free:: the job only waits, which is no failure
    # yield_place:: the job goes behind those that wait, and blocks no ORDERED group meanwhile
    # ttl:: the job lives for at least so many seconds from now
    #
    # If the broker cannot change the job in this way, a new job with the options of the old one replaces it.
    #
    # The rest is private to the adapter: priority is the job's new priority, and the block adds the new job.
    def initialize(seconds, body: nil, reason: nil, free: false, yield_place: false, ttl: nil, priority: nil,
                   &successor)
      raise ArgumentError, "no number of seconds: #{seconds.inspect}" unless seconds.is_a?(Numeric) && seconds.finite?
      raise ArgumentError, "a body is a String, not #{body.inspect}" unless body.nil? || body.is_a?(String)

      super(reason || "retried in #{seconds} s")
      @seconds = seconds
      @body = body
      @free = free
      @yield_place = yield_place
      @ttl = ttl&.ceil
      @priority = priority
      @successor = successor
    end

    def free? = @free

    def yield_place? = @yield_place
  end

  # Ends a handler when the worker stops and the time for that is over. `rescue => error` does not catch it.
  class Stopped < Interrupt; end

  # Ends a handler at the worker's time_limit. The job has failed, even if the handler rescues this.
  class TimedOut < Stopped; end
end

# frozen_string_literal: true

require_relative "errors"
require_relative "timing"

module Disqo
  # Pool has one process's idle connections to one address, and makes new ones by the rules in "Connecting" of the
  # client contract. It is safe for concurrent use.
  #
  # An attempt to connect runs in a thread of its own, which ends with the timeouts of its connection. So a caller that
  # gives up, as with Timeout, wastes no handshake: the next caller gets the connection.
  class Pool
    FIRST_PAUSE = 0.05 # seconds after a failed attempt
    LONGEST_PAUSE = 1
    SHORT_PAUSE = 0.1  # seconds for which a call without another address waits for the next attempt
    ATTEMPTS_MAX = 4   # at once, while the address works
    SLOW_FAILURE = 1   # seconds after which a failed attempt counts as a timeout
    START_OVER_AGAIN = 5 # seconds
    NOTHING_LISTENS = /ECONNREFUSED|Connection refused/

    # The block makes a connection, or raises an error.
    # @rbs (String) { () -> Connection } -> void
    def initialize(address, &connect)
      @address = address
      @connect = connect
      @mutex = Mutex.new
      @changed = ConditionVariable.new # a connection has become idle, or an attempt has ended
      @idle = []
      @waiting = 0   # calls
      @running = 0   # attempts
      @works = false # whether an attempt has succeeded, and nothing has failed since
      @error = nil   # of the last attempt
      @silent = false
      @pause = 0     # the last one, before a random part was left out
      @not_before = @started_over = -Float::INFINITY
    end

    # Whether the last attempt has timed out.
    # @rbs () -> bool
    def silent? = @silent

    # Returns a connection within so many seconds, or raises the error of an attempt. A patient call has no other
    # address. Any other call leaves a silent address to the probes.
    # @rbs (Numeric, bool) -> Connection
    def take(seconds, patient) = @mutex.synchronize { @idle.pop || await(Timing.now + seconds, patient) }

    # Takes a connection back, also a closed one.
    # @rbs (Connection) -> void
    def release(connection)
      @mutex.synchronize do
        if connection.closed?
          @works = false
        elsif connection.opened_at < @started_over
          connection.close
        else
          @idle << connection
          @changed.broadcast
        end
      end
    end

    # Closes the idle connections.
    # @rbs () -> void
    def close = @mutex.synchronize { @idle.slice!(0..).each(&:close) }

    # Ends all connections, each as soon as it is idle. It does nothing if it has just done so.
    # @rbs () -> void
    def start_over
      @mutex.synchronize do
        next if Timing.now < @started_over + START_OVER_AGAIN

        @started_over = Timing.now
        @works = false
        @idle.slice!(0..).each(&:close)
      end
    end

    private

    # Waits for a connection that is new, or that another call has released. The caller holds the lock.
    # @rbs (Float, bool) -> Connection
    def await(over, patient)
      @waiting += 1
      earlier = @error
      pass_on(earlier) if patient ? @not_before > Timing.now + SHORT_PAUSE : @silent || @not_before > Timing.now
      while @idle.empty?
        pass_on(@error) if @error && !@error.equal?(earlier)
        now = Timing.now
        raise Unreachable, "#{@address} cannot be reached: no connection in time" if now >= over

        start if now >= @not_before && @running < [@waiting, @works ? ATTEMPTS_MAX : 1].min
        @changed.wait(@mutex, (now < @not_before ? [@not_before, over].min : over) - now)
      end
      @idle.pop
    ensure
      @waiting -= 1
    end

    # Each call gets an error of its own, with its own backtrace.
    # @rbs (StandardError) -> bot
    def pass_on(error) = raise(error.dup.tap { |copy| copy.set_backtrace(nil) }, cause: error.cause)

    # An interrupt of the caller must not come between the start of the thread and its count.
    # @rbs () -> void
    def start
      Thread.handle_interrupt(Object => :never) do
        Thread.new { Thread.handle_interrupt(Object => :immediate) { attempt } }
        @running += 1
      end
    rescue ThreadError => e
      raise Unreachable, "#{@address} cannot be reached: #{e.message}"
    end

    # @rbs () -> void
    def attempt
      started = Timing.now
      connection = @connect.call
      @mutex.synchronize { succeeded(connection) }
    rescue StandardError => e
      @mutex.synchronize { failed(e, Timing.now - started) }
    ensure
      @mutex.synchronize do
        @running -= 1
        @changed.broadcast
      end
    end

    # @rbs (Connection) -> void
    def succeeded(connection)
      @idle << connection
      @works = true
      @error = nil
      @silent = false
      @pause = 0
      @not_before = -Float::INFINITY
    end

    # @rbs (StandardError, Float) -> void
    def failed(error, seconds)
      @works = false
      @error = error
      @silent = error.is_a?(Unreachable) && seconds >= SLOW_FAILURE
      @pause = error.message.match?(NOTHING_LISTENS) ? FIRST_PAUSE : (@pause * 2).clamp(FIRST_PAUSE, LONGEST_PAUSE)
      @not_before = Timing.now + (@pause * (1 - (Random.new.rand / 2))) # forked children may share the default seed
    end
  end
  private_constant :Pool
end

# frozen_string_literal: true

require "English"
require_relative "timing"

module Disqo
  # ExitGuard makes sure that disqo-worker exits. After the at_exit hooks, Ruby kills all other threads and waits for
  # them. That wait has no end if a thread hangs in an ensure clause or defers its interrupts.
  module ExitGuard
    WAIT = 1 # seconds for killed threads to end

    class << self
      # @rbs (Log) -> void
      def install(log)
        at_exit { guard(status($ERROR_INFO), log) }
      end

      private

      # The guard learns that Ruby kills the threads by being one of them.
      # @rbs (Integer, Log) -> void
      def guard(status, log)
        ready = Queue.new
        Thread.new do
          ready.close
          sleep
        ensure
          exit_unless_threads_end(status, log)
        end
        ready.pop
      end

      # @rbs (Exception?) -> Integer
      def status(error)
        case error
        when nil then 0
        when SystemExit then error.status
        when SignalException then 128 + error.signo
        else 1
        end
      end

      # @rbs (Integer, Log) -> void
      def exit_unless_threads_end(status, log)
        over = Timing.now + WAIT
        sleep(0.01) while others.any? && Timing.now < over
        return if others.empty?

        log.warn("disqo: the process exits without waiting for #{others.size} of its threads")
        exit!(status)
      end

      # @rbs () -> Array[Thread]
      def others = Thread.list - [Thread.main, Thread.current]
    end
  end
  private_constant :ExitGuard
end

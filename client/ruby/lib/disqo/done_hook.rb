# frozen_string_literal: true

require_relative "reason"
require_relative "timing"

module Disqo
  # DoneHook calls a worker's done hook, and knows whether a fetched job can wait for it. It is safe for concurrent use.
  class DoneHook
    QUICK = 0.001 # seconds

    # @rbs (Proc?, Logger) -> void
    def initialize(hook, logger)
      @hook = hook
      @logger = logger
      @quick = hook.nil?
    end

    # Whether there is no hook, or its last call has returned at once.
    # @rbs () -> bool
    def quick? = @quick

    # Logs the hook's error, whatever its class: a thread must survive each of them.
    # @rbs (Job, Float, Exception?) -> void
    def call(job, seconds, error)
      return unless @hook

      began = Timing.now
      @hook.call(job, seconds, error)
    rescue Exception => e # rubocop:disable Lint/RescueException
      @logger.error("disqo: the done hook failed: #{Reason.first_line(e)}")
    ensure
      @quick = Timing.now - began <= QUICK if began
    end
  end
  private_constant :DoneHook
end

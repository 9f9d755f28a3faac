# frozen_string_literal: true

require "English"
require "active_support"

module Disqo # :nodoc:
  # LastTry lets Active Job give up when MAXTRIES ends a job, so that the block of retry_on and after_discard run.
  #
  # Only the handler that retry_on has made knows that block. So it is called again, and finds its attempts used up.
  module LastTry
    def retry_job(options = {})
      error = options[:error] || $ERROR_INFO
      adapter = queue_adapter
      return super unless adapter.is_a?(ActiveJob::QueueAdapters::DisqoAdapter)
      return super unless adapter.give_up(self, error, options[:queue])

      disqo_stop_retrying(error)
      false
    end

    private

    def disqo_stop_retrying(error)
      @disqo_exhausted = true
      catch(:disqo_unlimited) { return rescue_with_handler(error) } if disqo_retry_on?(error)
      instrument(:retry_stopped, error: error)
      run_after_discard_procs(error) if respond_to?(:run_after_discard_procs, true) # since Rails 7.1
    ensure
      @disqo_exhausted = false
    end

    # retry_on counts executions for its list of classes. A continuation counts them for its error, before any handler
    # has seen that. Only the handler of retry_on knows "attempts".
    def disqo_retry_on?(error)
      return @disqo_counted.is_a?(Array) unless @disqo_counted.is_a?(Hash)

      names = error.class.ancestors.map(&:name)
      _, handler = rescue_handlers.reverse_each.find { |name, _| names.include?(name) }
      handler.is_a?(Proc) && !handler.lambda? && handler.binding.local_variable_defined?(:attempts)
    end

    def executions_for(exceptions)
      @disqo_counted = exceptions
      @disqo_exhausted ? Float::INFINITY : super
    end

    # With attempts: :unlimited, the handler goes on to retry whatever the count is.
    def determine_delay(...)
      @disqo_exhausted ? throw(:disqo_unlimited) : super
    end
  end
  private_constant :LastTry

  ActiveSupport.on_load(:active_job) { prepend LastTry }
end

# frozen_string_literal: true

require_relative "log"

module Disqo
  # RetryRules are the adapter's choices where versions 0.3 and 0.4 read the settings of a queue differently. A choice
  # that is nil means what it did in 0.4, with one warning. Threads can share the rules.
  class RetryRules
    # Whether the settings of a queue only work if its retries count.
    def self.strict?(settings) = settings.key?("ordered") || settings.key?("breaker")

    def initialize(logger = nil, count_retries: nil, keep_place: nil)
      @logger = logger
      @count_retries = count_retries
      @keep_place = keep_place
      @warned = {}
      @mutex = Mutex.new
    end

    # Whether a retry after an error uses a try.
    def count?(job) = @count_retries != false || RetryRules.strict?(job.settings)

    # Whether a retry without an error blocks its ORDERED group.
    def keep_place?(job)
      return @keep_place unless @keep_place.nil?

      warn_once(:keep_place, job, "retry_job without an error goes to the end of its group. Give the adapter " \
                                  "keep_place: true to keep the order, as in version 0.3, or false to accept that")
      false
    end

    def warn_of_limit(job, tries)
      return if @count_retries

      option = ", or give the adapter count_retries: false to leave retries to Active Job, as in version 0.3"
      warn_once(:limit, job, "MAXTRIES #{tries} ends jobs that have attempts left. Set it above attempts" \
                             "#{option unless RetryRules.strict?(job.settings)}")
    end

    private

    # A worker has a fixed list of queues, which bounds the keys.
    def warn_once(topic, job, text)
      @mutex.synchronize do
        @logger&.warn("disqo: in queue #{Log.text(job.queue)}, #{text}") unless @warned[[topic, job.queue]]
        @warned[[topic, job.queue]] = true
      end
    end
  end
end

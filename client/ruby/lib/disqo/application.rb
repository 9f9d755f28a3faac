# frozen_string_literal: true

require "active_job/queue_adapters/disqo_adapter"
require_relative "log"

module Disqo
  # Application reads from the loaded Active Job what disqo-worker needs, and warns of settings that do not fit.
  class Application
    def initialize(logger)
      @logger = logger
    end

    # The adapter's client, with its options such as those for TLS, unless DISQO_URL names other nodes or another user.
    def client
      adapter = ActiveJob::Base.queue_adapter
      unless adapter.is_a?(ActiveJob::QueueAdapters::DisqoAdapter)
        @logger.warn("disqo: the queue adapter is #{adapter.class}, so jobs without an adapter of their own are " \
                     "retried there, not in Disqo: set config.active_job.queue_adapter = :disqo")
        return Client.new(logger: @logger)
      end
      url = Options.url
      url.nil? || adapter.client.url?(url) ? adapter.client : Client.new(url, logger: @logger)
    end

    # The queues to work on: the given ones, which are full names, or else the application's default.
    def queues(given)
      return [full_name(nil), full_name("default")].uniq if given.empty?

      given.each { |name| check(name) }
    end

    private

    def full_name(name) = ActiveJob::Base.queue_name_from_part(name)

    def check(name)
      return if name.to_s.empty? # Worker refuses it

      if name.match?(/\A\d+\z|\*/)
        @logger.warn("disqo: #{name.inspect} is taken as the name of a queue: there are no weights or wildcards")
      elsif !name.start_with?(full_name(""))
        @logger.warn("disqo: queue #{Log.text(name)} lacks the queue_name_prefix: " \
                     "Active Job adds jobs to #{Log.text(full_name(name))}")
      end
    end
  end
  private_constant :Application
end

# frozen_string_literal: true

require_relative "ruby_actions"
require "active_job/queue_adapters/disqo_adapter"

client = Fleet.client("?discover=#{Fleet::SETTINGS[:discover]}&spread=#{Fleet::SETTINGS[:spread]}")
ActiveJob::Base.queue_adapter = ActiveJob::QueueAdapters::DisqoAdapter.new(client, **Fleet::JOB_OPTIONS)
ActiveJob::Base.logger = Logger.new(nil)

# The job of the Rails driver.
class FleetJob < ActiveJob::Base
  class Again < StandardError; end

  queue_as Fleet::QUEUE
  retry_on Again, wait: 0

  # @rbs (String) -> void
  def perform(body)
    Fleet.perform(body) do |action, name|
      case action
      when "retry" then Fleet.fail_at_gate(name, Again) if executions == 1
      when "fork" then Fleet.fork_children { FleetJob.perform_later("ok #{name}-child") }
      when "chain" then Fleet.gate(name)
      when "progress" then Fleet.report_progress(name, queue_adapter)
      when "cancel"
        sleep(0.02) until queue_adapter.lost?
        raise Again
      else raise ArgumentError, "unknown action #{action}"
      end
    end
    NextJob.perform_later("ok #{body.split.last}-next") if body.start_with?("chain ")
  end
end

# A later step of a workflow has an adapter that exempts it from quotas, as RAILS.md says.
class NextJob < FleetJob
  self.queue_adapter = queue_adapter.class.new(queue_adapter.client, followup: true, **Fleet::JOB_OPTIONS)
end

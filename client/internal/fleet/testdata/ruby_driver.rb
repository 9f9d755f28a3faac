# frozen_string_literal: true

# The driver of the Ruby package.

require_relative "ruby_actions"

settings = Fleet::SETTINGS
client = Fleet.client(**settings.slice(:discover, :spread))

if ARGV.first == "add"
  Fleet.produce do |request|
    next client.show(request["id"])&.fetch("state") if request["call"] == "state"
    next client.public_send(request["call"], *request.fetch("id") { [Fleet::QUEUE, request["key"]] }) if request["call"]

    terms = request["replace"] ? { replace: true, max_delay: request["max_delay"] } : { unique_for: 3600 }
    key = request["key"].empty? ? {} : { unique: request["key"], **terms }
    options = { delay: request["delay"].nonzero?, **key, **Fleet::JOB_OPTIONS }
    add = -> { client.add(Fleet::QUEUE, request["body"], **options) }
    request["callers"] ? Fleet.at_once(request["callers"], &add) : add.call
  end
  exit
end

options = { threads: settings[:handlers], **settings.slice(:queues, :round_robin, :stop_time) }
worker = Disqo::Worker.new(client, time_limit: settings[:time_limit].nonzero?, **options) do |job|
  Fleet.perform(job.body) do |action, name|
    case action
    when "postpone" then raise Disqo::Postpone, 48 * 3600
    when "fork" then Fleet.fork_children { client.add(Fleet::QUEUE, "ok #{name}-child", **Fleet::JOB_OPTIONS) }
    when "progress" then Fleet.report_progress(name, job)
    when "cancel"
      sleep(0.02) until job.lost?
      break
    else raise ArgumentError, "unknown action #{action}"
    end
  end
rescue Disqo::Stopped
  nil # a handler that swallows the cancellation must not count as done
end
worker.run

# frozen_string_literal: true

# The driver of the Ruby package.

require_relative "ruby_actions"

settings = Fleet::SETTINGS
client = Fleet.client(discover: settings[:discover])

if ARGV.first == "add"
  Fleet.produce do |job|
    key = job["key"].to_s.empty? ? {} : { unique: job["key"], unique_for: 3600 }
    client.add(Fleet::QUEUE, job["body"], delay: job["delay"]&.nonzero?, **key, **Fleet::JOB_OPTIONS)
  end
  exit
end

options = { threads: settings[:handlers], **settings.slice(:queues, :round_robin, :stop_time) }
worker = Disqo::Worker.new(client, **options) do |job|
  Fleet.perform(job.body) do |action, name|
    case action
    when "postpone" then raise Disqo::Postpone, 48 * 3600
    when "fork" then Fleet.fork_children { client.add(Fleet::QUEUE, "ok #{name}-child", **Fleet::JOB_OPTIONS) }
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

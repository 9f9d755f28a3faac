# frozen_string_literal: true

# The driver of the adapter for Active Job. Its worker is disqo-worker.

require_relative "rails_jobs"
require "disqo/command"

if ARGV.first == "add"
  Fleet.produce { |job| FleetJob.perform_later(job["body"]) }
else
  settings = Fleet::SETTINGS
  ENV.delete("DISQO_URL")
  Disqo::Command.new(["--require", File.join(__dir__, "rails_jobs.rb"), "--queue", settings[:queues].join(","),
                      "--threads", settings[:handlers].to_s, "--stop-time", settings[:stop_time].to_s,
                      *("--round-robin" if settings[:round_robin])]).run
end

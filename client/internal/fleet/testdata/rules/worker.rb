# frozen_string_literal: true

# A worker for TestRules. Arguments: node, and "strict" or "turns". The body of a job says how it ends.

$LOAD_PATH.unshift(File.expand_path("../../../../ruby/lib", __dir__))
require "disqo"

client = Disqo::Client.new(ARGV[0])
client.add("later", "", delay: 48 * 3600)
worker = Disqo::Worker.new(client, queues: %w[a empty b], threads: 1, round_robin: ARGV[1] == "turns") do |job|
  case job.body
  when "fail" then raise "busy"
  when "late" then raise Disqo::Postpone, 48 * 3600
  end
end
worker.run

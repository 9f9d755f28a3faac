# frozen_string_literal: true

# Repeats and fails a job as a user of release 0.4 does. The argument is the address of a broker.

require "disqo"

client = Disqo::Client.new("disqo://#{ARGV[0]}")
first = client.add("steps", "first", keep: 3600)
client.add("steps", "follow-up", followup: true)

worker = Disqo::Worker.new(client, queues: %w[steps], threads: 1) do |job|
  puts "#{job.body} after #{job.kicks} kicks"
  raise Disqo::Retry.new(1, body: "changed", free: true, yield_place: true) if job.body == "first"
  next unless job.body == "changed"

  worker.stop
  raise Disqo::Fail, "no such user"
end
worker.run
puts client.wait(first, timeout: 60).status

# frozen_string_literal: true

# Replaces, finds and cancels jobs as a user of release 0.6 does. The argument is the address of a broker.

require "disqo"

client = Disqo::Client.new("disqo://#{ARGV[0]}")
client.add("index", "old", unique: "page", replace: true, delay: 600, max_delay: 6000)
latest = client.add("index", "new", unique: "page", replace: true)
puts "found the new job: #{client.find('index', 'page') == latest}"
client.add("index", "unwanted", unique: "other")
puts "cancelled by key: #{client.cancel_key('index', 'other')}"

worker = Disqo::Worker.new(client, queues: %w[index], threads: 1, time_limit: 60) do |job|
  job.progress("42%")
  puts job.body
  worker.stop
end
worker.run
puts "cancelled when done: #{client.cancel(latest)}"

# frozen_string_literal: true

# Stays at one address and checks a refusal, as a user of release 0.5 does. The argument is that address.

require "disqo"

client = Disqo::Client.new("disqo://#{ARGV[0]}", discover: false)
begin
  client.add("paused", "refused")
rescue Disqo::Refused => e
  puts "may have been added: #{e.uncertain?}"
end
client.add("steps", "first")

worker = Disqo::Worker.new(client, queues: %w[steps], threads: 1) do |job|
  puts job.body
  client.add("next", "second", followup: true)
  worker.stop
end
worker.run

# frozen_string_literal: true

# Uses groups and results as a user of release 0.3 does. The argument is the address of a broker.

require "disqo"

client = Disqo::Client.new("disqo://#{ARGV[0]}")
ids = client.add_all("accounts", %w[open charge], group: "ann", keep: 3600)

seen = 0
worker = Disqo::Worker.new(client, queues: %w[accounts]) do |job|
  puts "#{job.body} for #{job.group}"
  raise Disqo::Postpone.new(1, group: true) if (seen += 1) == 1
  next job.result = "account 7" if job.body == "open"

  worker.stop
  raise Disqo::Bury, "no money"
end
worker.run
opened, charged = ids.map { |id| client.wait(id, timeout: 60) }
puts "#{opened.status}: #{opened.result}", "#{charged.status}: #{charged.reason}"

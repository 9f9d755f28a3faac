# frozen_string_literal: true

# Uses the client package as a user of a release does. The argument is the address of a broker.

require "disqo"

client = Disqo::Client.new("disqo://#{ARGV[0]}")
first = client.add("mail", "ok", unique: "k", unique_for: 60, priority: 1, retry: 60)
puts "one job for a key: #{first == client.add('mail', 'again', unique: 'k')}"
client.add_all("mail", %w[fails postponed buried last], maxtries: 3)
begin
  client.add("paused", "")
rescue Disqo::Refused => e
  puts "refused: #{e.code.downcase}"
end
client.call("SCHEDULE", "yearly", "@yearly", "reports", "run", 0)

seen = Hash.new(0)
worker = Disqo::Worker.new(client, queues: %w[mail], threads: 1, held: true) do |job|
  puts "#{job.body} after #{job.tries} failures"
  case [job.body, seen[job.body] += 1]
  in ["fails", 1] then raise "busy"
  in ["postponed", 1] then raise Disqo::Postpone, 0
  in ["buried", _] then raise Disqo::Bury, "broken"
  in ["last", _] then worker.stop
  else next
  end
end
worker.run

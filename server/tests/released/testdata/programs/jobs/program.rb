# frozen_string_literal: true

# Uses jobs as a user of release 0.7 does. The argument is the address of a broker.

require "disqo"

DELIVERIES = 11

client = Disqo::Client.new("disqo://#{ARGV[0]}", discover: false)
ok = client.add("mail", "ok", unique: "k", unique_for: 60, priority: 1, retry: 60)
puts "one job for a key: #{ok == client.add('mail', 'again', unique: 'k')}"
ids = client.add_all("mail", %w[fails postponed buried first], maxtries: 3)
begin
  client.add("paused", "")
rescue Disqo::Refused => e
  puts "refused: #{e.code.downcase}" unless e.uncertain?
end
client.call("SCHEDULE", "yearly", "@yearly", "reports", "run", 0)
client.add("accounts", "open", group: "ann")

client.add("mail", "old", unique: "page", replace: true, delay: 600, max_delay: 6000)
latest = client.add("mail", "new", unique: "page", replace: true)
puts "found the new job: #{client.find('mail', 'page') == latest}"
client.add("mail", "unwanted", unique: "other")
puts "cancelled by key: #{client.cancel_key('mail', 'other')}"

seen = []
worker = Disqo::Worker.new(client, queues: %w[mail accounts], threads: 1, held: true, time_limit: 60) do |job|
  puts "#{job.body} after #{job.tries} failures"
  seen << job.body
  worker.stop if seen.size == DELIVERIES
  case [job.body, seen.count(job.body)]
  in ["ok", 1]
    job.progress("42%")
    job.result = "12 pages"
    client.add("next", "second", followup: true)
  in ["fails", 1] then raise "busy"
  in ["postponed", 1] then raise Disqo::Postpone, 0
  in ["buried", 1] then raise Disqo::Bury, "broken"
  in ["first", 1] then raise Disqo::Retry.new(1, body: "changed", free: true, yield_place: true)
  in ["changed", 1] then raise Disqo::Fail, "no such user"
  in ["open", 1] then raise Disqo::Postpone.new(1, group: true)
  else next
  end
end
worker.run

outcome = client.wait(ok, timeout: 60)
puts "#{outcome.status}: #{outcome.result}"
puts "buried: #{client.wait(ids[2], timeout: 60).status}"
puts "failed: #{client.wait(ids[3], timeout: 60).status}"
puts "cancelled when done: #{client.cancel(latest)}"

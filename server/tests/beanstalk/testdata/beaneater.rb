# frozen_string_literal: true

# Takes a job through all its states. The argument is host:port.

require "beaneater"

client = Beaneater.new(ARGV.fetch(0))
tube = client.tubes["mail"]
tube.put("hello", pri: 5, ttr: 3600)
job = tube.reserve
puts job.body
job.touch
job.release(pri: 6, delay: 3600)
puts tube.peek(:delayed).stats.state
job.kick
tube.reserve.bury(pri: 7)
stats = tube.peek(:buried).stats
puts stats.state, "reserves #{stats.reserves}, priority #{stats.pri}"
puts client.tubes.all.map(&:name).join(" ")
tube.pause(3600)
tube.kick(10)
tube.pause(0)
job = tube.reserve
puts "reserved #{tube.stats.current_jobs_reserved}, puts #{client.stats.total_jobs}"
job.delete
begin
  tube.reserve(0)
rescue Beaneater::TimedOutError
  puts "empty"
end
puts "gone" unless job.exists?

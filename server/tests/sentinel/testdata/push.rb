# Pushes with the Sentinel support of redis-rb; see script in failover_test.go.
require "redis"

sentinels = ARGV.map { |a| a.split(":") }.map { |host, port| { host: host, port: port.to_i } }
master = Redis.new(url: "redis://mymaster", sentinels: sentinels, role: :master)
$stdout.sync = true
$stdin.each_line do |line|
  element, name = line.split
  master.rpush(name, element)
  puts "ok"
rescue Redis::BaseError, Errno::ECONNRESET => e # redis-rb 4 does not wrap a reset while it connects
  puts e.inspect
end

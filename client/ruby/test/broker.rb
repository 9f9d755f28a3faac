# frozen_string_literal: true

require "redis"
require "socket"
require "tmpdir"

# Broker is a real broker for a test, on free ports and in a temporary directory.
class Broker
  PROGRAM = ENV.fetch("DISQO", "disqo")
  JOIN = PROGRAM.sub(%r{[^/]*\z}, "joincluster")
  LIMIT = 90 # seconds
  # Test processes that run at the same time have different slots, and so different ports.
  FIRST_PORT = 13_000 + ENV.fetch("DISQO_SLOT", 0).to_i
  PORTS = Queue.new(FIRST_PORT.step(14_999, ENV.fetch("DISQO_SLOTS", 1).to_i).to_a.shuffle)

  # Waits until the block returns something true, and returns that.
  def self.wait(what, limit: LIMIT)
    over = Process.clock_gettime(Process::CLOCK_MONOTONIC) + limit
    until (result = yield)
      raise "timeout: #{what}" if Process.clock_gettime(Process::CLOCK_MONOTONIC) > over

      sleep 0.02
    end
    result
  end

  # Returns a port that is free, as is the one of the bus, 10,000 above it. Linux takes neither for the local end of a
  # connection, and the tests of Python and PHP have others. No port comes twice: a stopped broker may need it again.
  def self.free_port
    PORTS.pop(true).tap { |port| [port, port + 10_000].each { |n| TCPServer.new("127.0.0.1", n).close } }
  rescue Errno::EADDRINUSE
    retry
  end

  attr_reader :port

  def initialize(name = "ruby-#{Process.pid}-#{rand(1 << 32)}")
    @name = name
    @port = self.class.free_port
    @dir = Dir.mktmpdir("disqo-ruby")
    start
  end

  def url = "disqo://127.0.0.1:#{port}"

  def start
    @pid = Process.spawn(PROGRAM, "--port", port.to_s, "--bind", "127.0.0.1", "--dir", @dir, "--procs", "4",
                         "--cluster-name", @name, *@tls_flags, %i[out err] => File.join(@dir, "log"))
    self.class.wait("the broker starts") { call("PING") == "PONG" }
  end

  # Restarts the broker so that it accepts only TLS. joincluster cannot use that, so join the nodes first.
  def secure(certificate, key)
    stop
    @tls_flags = ["--tls-port", port.to_s, "--tls-cert-file", certificate, "--tls-key-file", key]
    @tls = { ssl: true, ssl_params: { ca_file: certificate } }
    start
  end

  def stop(signal = "TERM")
    return unless @pid

    Process.kill(signal, @pid)
    Process.wait(@pid)
    @pid = nil
  end

  def remove
    stop
    FileUtils.remove_entry(@dir)
  end

  # Runs a command on a connection of its own. Returns nil if the broker does not answer.
  def call(*words)
    redis = Redis.new(url: "redis://127.0.0.1:#{port}", reconnect_attempts: 0, timeout: LIMIT, **@tls.to_h)
    redis.call(*words)
  rescue Redis::BaseConnectionError
    nil
  ensure
    redis&.close
  end

  # The fields of SHOW, or nil if this node has no copy of the job.
  def show(id) = call("SHOW", id, "FULL", "LOCAL")&.each_slice(2)&.to_h

  def jobs = call("INFO", "jobs")[/registered_jobs:(\d+)/, 1].to_i
end

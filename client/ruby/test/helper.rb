# frozen_string_literal: true

require "minitest/autorun"
require "minitest/mock"
require "stringio"
require "disqo"
require_relative "broker"
require_relative "proxy"

# Starts brokers and workers, and ends them after the test.
class DisqoTest < Minitest::Test
  Timing = Disqo.const_get(:Timing)

  def setup
    @log = StringIO.new
    @ends = []
  end

  def teardown
    @ends.reverse_each(&:call)
  end

  def broker(...)
    Broker.new(...).tap { |broker| @ends << -> { broker.remove } }
  end

  # Three nodes that know each other.
  def cluster
    name = "ruby-#{Process.pid}-#{rand(1 << 32)}"
    Array.new(3) { broker(name) }.tap { |nodes| join(*nodes) }
  end

  # Forms a cluster, and waits until it is ready.
  def join(*nodes)
    system(Broker::JOIN, *nodes.map { |node| "127.0.0.1:#{node.port}" }, exception: true)
  end

  def client(url)
    Disqo::Client.new(url, logger: Logger.new(@log)).tap { |client| @ends << -> { client.close } }
  end

  # Runs a worker in this process. The proc that is returned stops it and waits for it.
  def work(client, queues: ["q"], **options, &block)
    worker = Disqo::Worker.new(client, queues: queues, **options, &block)
    thread = Thread.new { worker.run(signals: []) }
    thread.report_on_exception = false
    stop = lambda do
      worker.stop
      thread.value
    end
    @ends << stop
    stop
  end

  # Runs a worker with one thread until it has ended so many jobs. Returns their errors.
  def run_jobs(count, through: @client, queues: ["q"], **options, &block)
    errors = []
    worker = nil
    done = ->(_, _, error) { worker.stop if (errors << error).size == count }
    worker = Disqo::Worker.new(through, queues: queues, threads: 1, done: done, **options, &block)
    @ends << -> { worker.stop }
    assert Thread.new { worker.run(signals: []) }.join(Broker::LIMIT), "only #{errors.size} jobs have ended"
    errors
  end

  def proxy(broker, &block)
    Proxy.new(broker, &block).tap { |proxy| @ends << -> { proxy.close } }
  end

  # A client for which no NACK can extend a TTL.
  def refusing_ttl = client(proxy(@broker) { |words| "ERR refused" if (%w[NACK TTL] - words).empty? }.url)

  # Yields a RETRY that a worker must renew in time, and that outlasts the stalls of a busy machine.
  def with_short_lease
    yield 4
  end

  def with_constant(owner, name, value, &block)
    before = owner.send(:remove_const, name)
    owner.const_set(name, value)
    block.call
  ensure
    owner.send(:remove_const, name)
    owner.const_set(name, before)
  end

  def wait(...) = Broker.wait(...)
end

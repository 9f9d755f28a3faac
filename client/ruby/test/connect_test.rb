# frozen_string_literal: true

require "timeout"
require_relative "helper"

# How often a client connects.
class ConnectTest < DisqoTest
  Pool = Disqo.const_get(:Pool)
  Stub = Struct.new(:opened_at, :closed?)
  SICK = "LEAVING This node cannot work, please connect to a different one"

  def setup
    super
    @attempts = Queue.new # has an entry for each attempt that has begun
    @outcomes = Queue.new # ends them: with an error, or with true
    @ends << -> { @outcomes.close }
    @pool = Pool.new("node") do
      @attempts << true
      outcome = @outcomes.pop
      outcome.is_a?(Exception) ? raise(outcome) : Stub.new(Timing.now, false)
    end
  end

  def test_calls_share_one_attempt_and_its_error
    calls = waiting_calls(20)
    @outcomes << Disqo::Unreachable.new("down")
    assert_equal [["down"], 1], [calls.map { |call| call.value.message }.uniq, @attempts.size]
  end

  def test_four_attempts_run_at_once_until_a_connection_breaks
    @outcomes << true
    @pool.take(Broker::LIMIT, false)
    calls = waiting_calls(10)
    assert_equal 4, running
    @pool.release(Stub.new(0, true))
    4.times { @outcomes << Disqo::Unreachable.new("down") }
    calls.each(&:join)
    wait("they have ended") { running.zero? }
    Timing.stub(:now, Timing.now + 1) { waiting_calls(10).then { assert_equal 1, running } }
  end

  def test_a_waiting_call_takes_a_connection_that_is_released
    call, = waiting_calls(1)
    @pool.release(connection = Stub.new(0, false))
    assert_same connection, call.value
  end

  def test_the_pause_doubles_to_a_second_unless_nothing_listens
    now = Timing.now
    steps = [0.05, 0.1, 0.2, 0.4, 0.8, 1, 1].map { |pause| ["reset", pause] } + ([["Connection refused", 0.05]] * 2)
    steps.each_with_index do |(text, pause), i|
      @outcomes << Disqo::Unreachable.new(text)
      [now, now + (pause * 0.49)].each { |time| assert_equal text, Timing.stub(:now, time) { try_take.message } }
      assert_equal i + 1, @attempts.size
      wait("it has ended") { running.zero? }
      now += pause * 1.01
    end
  end

  def test_only_a_call_without_another_address_waits_for_a_short_pause
    @outcomes << Disqo::Unreachable.new("down") << true
    Timing.stub(:now, Timing.now) { 2.times { assert_kind_of Disqo::Unreachable, try_take } }
    assert_kind_of Stub, try_take(patient: true)
  end

  def test_an_attempt_outlasts_the_deadlines_of_its_callers
    3.times do
      assert_raises(Timeout::Error) { Timeout.timeout(0.01) { try_take } }
      assert_raises(Disqo::Unreachable) { @pool.take(0.01, false) }
    end
    @outcomes << true
    assert_equal [Stub, 1], [try_take.class, @attempts.size]
  end

  def test_a_timeout_that_no_call_has_waited_for_sends_later_calls_on
    assert_raises(Disqo::Unreachable) { @pool.take(0.01, false) }
    wait("it has begun") { @outcomes.num_waiting == 1 }
    later = Timing.now + 5
    Timing.stub(:now, later) { (@outcomes << Disqo::Unreachable.new("timed out")) && wait("it ends") { @pool.silent? } }
    assert_equal "timed out", Timing.stub(:now, later + 5) { try_take.message }
  end

  def test_a_refusal_costs_no_connection
    b = broker
    [SICK, "LOADING wait", "OOM full", "MISCONF full"].each do |refusal|
      nodes = Array.new(2) { proxy(b) { |words| refusal if words.first == "ADDJOB" } }
      c = client(nodes.map(&:url).join(","))
      Timing.stub(:now, Timing.now) { 20.times { assert_raises(Disqo::Error) { c.add("q", "", repeat: true) } } }
      assert_equal [1, 1], nodes.map(&:connections), refusal
    end
  end

  def test_a_single_address_that_refuses_gets_a_new_connection_every_five_seconds
    balancer = proxy(broker) { |words| SICK if words.first == "ADDJOB" }
    c = client(balancer.url)
    start = Timing.now
    counts = [0, 4, 6].map do |later|
      20.times do |i|
        tick = 0
        Timing.stub(:now, -> { start + later + (i / 100.0) + (tick += 1e-6) }) do
          assert_raises(Disqo::Unreachable) { c.add("q", "", repeat: true) }
        end
      end
      balancer.connections
    end
    assert_equal [2, 2, 3], counts
  end

  def test_a_full_node_is_passed_over_but_not_avoided
    b = broker
    ["OOM full", "MISCONF full", "NOREPL the nodes that would hold the copies are out of memory"].each do |refusal|
      full = proxy(b) { |words| refusal if words.first == "ADDJOB" }
      c = client("#{full.url},#{b.url}")
      3.times { assert b.show(c.add("q", "")) }
      assert_equal 3, full.writes.flatten.count("ADDJOB")
      error = assert_raises(Disqo::Refused) { client(full.url).add("q", "") }
      assert_equal [refusal, false], [error.message, error.uncertain?]
    end
    assert_empty @log.string
  end

  def test_a_probe_keeps_its_connection_and_its_node_is_back_within_seconds
    b = broker
    first = proxy(b) { nil }
    nodes = client("#{first.url},#{b.url}").instance_variable_get(:@nodes)
    node = nodes.first_candidate
    now = Timing.now
    20.times { Timing.stub(:now, now += 60) { nodes.lost(node, silent: true) } }
    Timing.stub(:now, now + 4) do
      wait("it is used again") { nodes.first_candidate && nodes.ready?(node) }
      node.run([["PING"]], Broker::LIMIT)
    end
    assert_equal 1, first.connections
  end

  private

  def try_take(patient: false)
    @pool.take(Broker::LIMIT, patient)
  rescue Disqo::Error => e
    e
  end

  def running = @pool.instance_variable_get(:@running)

  def waiting_calls(count)
    calls = Array.new(count) { Thread.new { try_take } }
    wait("they wait") { @pool.instance_variable_get(:@waiting) == count && calls.all?(&:stop?) }
    calls
  end
end

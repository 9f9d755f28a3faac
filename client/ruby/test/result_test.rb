# frozen_string_literal: true

require_relative "helper"

# Kept jobs, their results, and waiting for them.
class ResultTest < DisqoTest
  MEBIBYTE = 1 << 20

  def setup
    super
    @broker = broker
    @client = client(@broker.url)
  end

  # Does a job for each result, and returns the results that arrive.
  def results(*results, through: @client)
    ids = @client.add_all("q", results.each_index.map(&:to_s), keep: 600)
    assert_equal [nil], run_jobs(ids.size, through: through) { |job| job.result = results[job.body.to_i] }.uniq
    outcomes = ids.map { |id| @client.wait(id, timeout: Broker::LIMIT) }
    assert outcomes.all?(&:done?)
    outcomes.map(&:result)
  end

  def test_results
    largest = "\xff" * MEBIBYTE
    assert_equal [nil, "", "ü", largest, '{"n":[1]}', "false"], results(nil, "", "ü", largest, { n: [1] }, false)
  end

  def test_the_value_of_the_block_is_not_sent
    id = @client.add("q", "x", keep: 600)
    run_jobs(1) { "by chance" }
    assert_nil @client.wait(id).result
  end

  def test_bad_results_are_reported
    assert_equal [nil] * 3, results("x" * (MEBIBYTE + 1), Float::NAN, [].tap { |list| list << list })
    assert_equal 3, @log.string.scan("acknowledged without its result").size
  end

  def test_refused_results_are_reported
    # The first attempt goes with a fetch. The second one decides what becomes of the result.
    errors = ["ERR too large", "OOM no room", "TRYAGAIN later"].flat_map { |error| [error, error] }
    refusing = client(proxy(@broker) { |words| errors.shift if words.include?("RESULT") }.url)
    assert_equal [nil, nil, "c"], results("a", "b", "c", through: refusing)
    assert_match(/too large.*no room/m, @log.string)
  end

  def test_dead_and_gone
    id = @client.add("q", "x")
    assert_nil @client.wait(id, timeout: 0)
    run_jobs(1) { raise Disqo::Bury, "no such user" }
    outcome = @client.wait(id)
    assert_equal [:dead, nil, "no such user"], [outcome.status, outcome.result, outcome.reason]
    @broker.call("DELJOB", id)
    assert_predicate @client.wait(id), :gone?
  end

  def test_errors
    id = @client.add("q", "x")
    assert_equal "BADID", assert_raises(Disqo::Refused) { @client.wait("x") }.code
    assert_raises(Disqo::Unreachable) { client("127.0.0.1:#{Broker.free_port}").wait(id, timeout: 0.01) }
  end

  def test_a_successor_is_kept_too
    @client.add("q", "x", keep: 600)
    run_jobs(1, through: refusing_ttl) { raise Disqo::Postpone, 30 * 86_400 }
    successors = @broker.call("JSCAN", "BUSYLOOP", "STATE", "active").last
    assert_equal([600], successors.map { |id| @broker.show(id)["keep"] })
  end

  def test_waiting_outlasts_its_node
    nodes = cluster
    waiting = client(nodes[0].url)
    id = waiting.add("q", "x", keep: 600, replicate: 3, sync: 3)
    outcome = Thread.new { waiting.wait(id, timeout: Broker::LIMIT) }
    wait("it waits") { nodes[0].call("CLIENT", "LIST").include?("cmd=waitjob") }
    nodes[0].stop("KILL")
    nodes[1].call("ACKJOB", id, "RESULT", "sent")
    assert_equal "sent", outcome.value.result
  end
end

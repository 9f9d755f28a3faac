# frozen_string_literal: true

require_relative "helper"

# Nodes that stop, and load balancers that end connections.
class BalancerTest < DisqoTest
  def test_a_rolling_restart_raises_no_error_and_adds_no_job_twice
    nodes = cluster
    c = client(nodes.map(&:url).join(","))
    added = 0
    going = true
    producer = Thread.new { c.add("q", added.to_s, replicate: 2, timeout: 60) && (added += 1) while going }
    @ends << -> { producer.kill }
    nodes.each do |node|
      before = added
      wait("jobs are added") { producer.join(0) || added > before + 20 }
      node.stop
      node.start
      wait("it is back") { nodes.all? { |each| each.call("CLUSTER", "INFO").include?("reachable_nodes:2") } }
    end
    going = false
    producer.join
    jobs = nodes.flat_map { |node| node.call("JSCAN", "BUSYLOOP", "REPLY", "all").last }
    assert_equal added, jobs.map { |fields| fields[1] }.uniq.size
  end

  def test_after_leaving_the_same_address_gets_a_new_connection
    b = broker
    endings = []
    c = client(proxy(b) { |words| endings.shift if words.first == "ADDJOB" }.url)
    [[:farewell], ["LEAVING it is sick"]].each { |list| endings.replace(list) && c.add("q", "") }
    endings.replace([nil, "LEAVING it stops", "LEAVING it stops"])
    c.add_all("q", %w[a b c])
    assert_equal 5, b.jobs
  end

  def test_an_add_is_not_sent_on_a_connection_that_is_closed
    b = broker
    c = client(b.url)
    2.times do
      c.add("q", "")
      b.call("CLIENT", "KILL", "TYPE", "normal")
      wait("the close has arrived") { c.instance_variable_get(:@nodes).then { |nodes| !quiet?(nodes.usable.first) } }
    end
    assert_equal 2, b.jobs
  end

  def test_an_idle_connection_that_is_dropped_silently_is_replaced
    b = broker
    c = client(proxy(b) { |words| :drop if words.first == "PING" }.url)
    c.add("q", "")
    job = c.get("q")
    c.tell(job, "WORKING")
    Timing.stub(:now, Timing.now + 11) { assert_equal 1, c.add("q", "") && c.tell(job, "ACKJOB") }
    assert_empty @log.string
  end

  def test_the_connection_of_a_held_job_is_not_idle
    b = broker
    c = client(b.url)
    c.add("q", "", retry: 600)
    errors = run_jobs(1, through: c, held: true) do |job|
      holder = b.show(job.id)["worker-addr"]
      wait("it gets a PING") { b.call("CLIENT", "LIST").match?(/ addr=#{holder} .*cmd=ping/) }
    end
    assert_equal [nil], errors
  end

  def test_a_worker_leaves_no_thread_behind
    c = client(broker.url)
    c.add("q", "")
    before = Thread.list
    run_jobs(1, through: c, threads: 3) { wait("a renewal") { Thread.list.inspect.include?("disqo/lease.rb") } }
    wait("its threads have ended") { (Thread.list - before).empty? }
  end

  private

  def quiet?(node)
    connections = node.send(:pool).instance_variable_get(:@idle)
    connections.any? { |connection| connection.instance_variable_get(:@wire).quiet? }
  end
end

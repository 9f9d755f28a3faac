# frozen_string_literal: true

require_relative "helper"

class WorkerTest < DisqoTest
  def test_done_failed_and_buried_jobs
    b = broker
    c = client(b.url)
    c.add_all("q", Array.new(50, "good"))
    bad = c.add("q", "bad", maxtries: 2)
    worse = c.add("q", "worse")
    ends = Queue.new
    work(c, done: ->(job, seconds, error) { ends << [job.body, seconds, error.class] }) do |job|
      raise "no recipient" if job.body == "bad"
      raise Disqo::Bury, "no such task" if job.body == "worse"
    end
    all = Array.new(53) { ends.pop }
    assert_equal({ ["good", NilClass] => 50, ["bad", RuntimeError] => 2, ["worse", Disqo::Bury] => 1 },
                 all.map { |body, _, error| [body, error] }.tally)
    assert_equal ["dead", "RuntimeError: no recipient"], b.show(bad).values_at("state", "reason").map { _1[/.*/] }
    assert_equal ["dead", "no such task"], b.show(worse).values_at("state", "reason").map { _1[/.*/] }
    assert_equal 2, b.jobs
    assert_includes @log.string, "#{bad} of queue q failed, try 2: RuntimeError: no recipient"
    assert_equal 3, @log.string.lines.size
  end

  def test_the_first_queue_comes_first_and_no_job_waits_in_the_worker
    b = broker
    c = client(b.url)
    c.add_all("later", %w[3 4])
    c.add_all("first", %w[1 2])
    started = Queue.new
    go_on = Queue.new
    work(c, queues: %w[first later], threads: 1) do |job|
      started << job.body
      go_on.pop
    end
    assert_equal "1", started.pop
    assert_equal [1, 2], [c.call("QLEN", "first"), c.call("QLEN", "later")]
    3.times { go_on << true }
    assert_equal %w[2 3 4], Array.new(3) { started.pop }
    go_on << true
  end

  def test_round_robin_gives_equal_turns_beside_empty_queues
    c = client(broker.url)
    %w[a b].each { |queue| c.add_all(queue, [queue] * 3) }
    order = []
    run_jobs(6, through: c, queues: %i[empty void a b], round_robin: true) { |job| order << job.body }
    assert_equal %w[a b a b a b], order
  end

  def test_a_forked_child_does_not_keep_the_worker_from_stopping
    c = client(broker.url)
    c.add("q", "")
    errors = run_jobs(1, through: c) do
      child = fork { sleep }
      @ends << -> { Process.kill("KILL", child) && Process.wait(child) }
    end
    assert_equal [nil], errors
  end

  def test_a_job_longer_than_its_retry_runs_once
    b = broker
    c = client(b.url)
    c.add("q", "", retry: 1)
    runs = Queue.new
    work(c, threads: 2) do
      runs << true
      sleep 2.5 # this is the job
    end
    wait("the job is done") { b.jobs.zero? }
    assert_equal 1, runs.size
  end

  def test_a_handler_learns_that_its_job_is_lost
    b = broker
    c = client(b.url)
    c.add("q", "", retry: 1)
    lost = Queue.new
    work(c) do |job|
      b.call("DELJOB", job.id)
      wait("the lease is lost") { job.lost? }
      lost << true
    end
    assert lost.pop
  end

  def test_a_held_job_keeps_its_connection
    b = broker
    c = client(b.url)
    id = c.add("q", "", retry: 600)
    c.add("q", "short")
    state = nil
    work(c, threads: 2, held: true) do |job|
      next if job.body == "short"

      wait("the other job is done") { b.jobs == 1 }
      c.close # closes the idle connections
      sleep 0.2
      state = b.show(id)["state"]
    end
    wait("both jobs are done") { b.jobs.zero? }
    assert_equal "active", state
  end

  def test_stopping_gives_jobs_back
    b = broker
    c = client(b.url)
    id = c.add("q", "", maxtries: 1)
    started = Queue.new
    stop = work(c, stop_time: 0.1) do
      started << true
      sleep
    end
    started.pop
    stop.call
    assert_equal ["queued", 0], b.show(id).values_at("state", "tries")
  end

  def test_a_node_is_restarted
    b = broker
    c = client(b.url)
    bodies = Queue.new
    work(c, threads: 2) do |job|
      bodies << job.body
      sleep job.body.to_f # this is the job
    end
    c.add("q", "4", retry: 2)
    assert_equal "4", bodies.pop
    b.stop
    b.start
    client(b.url).add("q", "0")
    assert_equal "0", bodies.pop
    wait("both jobs are done") { b.jobs.zero? }
    assert_empty bodies
  end

  # The worker knows one node. It learns the others from HELLO.
  def test_a_node_dies
    nodes = cluster
    handler = Queue.new
    finish = Queue.new
    work(client(nodes[0].url), threads: 1) do |job|
      handler << job.body
      finish.pop
    end
    running = client(nodes[0].url).add("q", "running", retry: 5)
    assert_equal "running", handler.pop
    nodes[0].stop("KILL")
    finish << true
    following = client(nodes[1].url).add("q", "next", replicate: 2)
    assert_equal "next", handler.pop
    finish << true
    # The acknowledgement of a job that the dead node holds is kept for it.
    states = -> { nodes.drop(1).product([running, following]).map { |node, id| node.show(id)&.fetch("state") } }
    wait("both jobs are done") { (states.call - [nil, "acked"]).empty? }
    assert_empty handler
  end

  def test_a_wrong_password_ends_the_worker
    b = broker
    b.call("ACL", "SETUSER", "default", "resetpass", ">secret")
    { "" => "NOAUTH", "default:wrong@" => "WRONGPASS" }.each do |user, code|
      worker = Disqo::Worker.new(client("disqo://#{user}127.0.0.1:#{b.port}"), queues: ["q"]) { nil }
      assert_equal code, assert_raises(Disqo::Refused) { worker.run(signals: []) }.code
    end
    good = client("disqo://default:secret@127.0.0.1:#{b.port}")
    assert_equal "PONG", good.call("PING")
  end
end

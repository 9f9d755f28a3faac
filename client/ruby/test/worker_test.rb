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

  def test_a_forked_child_does_not_keep_the_worker_from_stopping
    c = client(broker.url)
    c.add("q", "")
    errors = run_jobs(1, through: c) do
      child = fork { sleep }
      @ends << -> { Process.kill("KILL", child) && Process.wait(child) }
    end
    assert_equal [nil], errors
  end

  def test_a_child_that_leaves_the_handler_ends_with_its_own_status
    b = broker
    client(b.url).add("q", "")
    program = <<~RUBY
      worker = Disqo::Worker.new(Disqo::Client.new(ARGV[0]), queues: ["q"], threads: 1) do
        [-> {}, -> { exit 3 }, -> { raise "no" }].each do |ending|
          break ending.call unless fork

          $stdout.syswrite(Process.wait2.last.exitstatus)
        end
        worker.stop
      end
      worker.run
    RUBY
    command = [RbConfig.ruby, "-I", $LOAD_PATH.join(File::PATH_SEPARATOR), "-rdisqo", "-e", program, b.url]
    assert_equal ["031", 0], [IO.popen(command, err: IO::NULL, &:read), b.jobs]
  end

  def test_a_job_that_runs_alone_can_wait_for_another_one
    b = broker
    c = client(b.url)
    id = c.add("q", "suspect", keep: 600)
    b.call("GETJOB", "HELD", "FROM", "q") # its connection closes, which is a crash
    work(c, threads: 2, held: true) do |job|
      job.result = [job.workers_lost, c.wait(c.add("q", "part", keep: 600)).status] if job.id == id
    end
    assert_equal '[1,"done"]', c.wait(id, timeout: Broker::LIMIT)&.result
  end

  def test_a_job_does_not_run_again_while_its_success_is_reported
    b = broker
    id = client(b.url).add("q", "")
    reports = runs = 0
    slow = proxy(b) do |words|
      next unless words.first == "ACKJOB" && (reports += 1) == 1

      b.call("ENQUEUE", id)
      wait("another report ends the job") { b.jobs.zero? }
      nil
    end
    run_jobs(1, through: client(slow.url), threads: 2) { runs += 1 }
    assert_equal 1, runs
  end

  def test_a_job_is_kept_for_longer_than_its_retry
    b = broker
    id = client(b.url).add("q", "", retry: 1)
    commands = []
    watched = proxy(b) { |words| (commands << words.first) && nil }
    errors = run_jobs(1, through: client(watched.url)) do
      wait("renewals keep the job") { commands.count("WORKING") > 5 && b.show(id)["state"] == "active" }
    end
    assert_equal [[nil], 0], [errors, b.jobs]
  end

  def test_a_handler_that_stops_when_asked_is_not_done
    b = broker
    c = client(b.url)
    handlers = { "returns" => :stopping?.to_proc, "raises" => ->(job) { raise "stop" if job.stopping? },
                 "buries" => ->(job) { raise Disqo::Bury if job.stopping? }, "finishes" => ->(_) {} }
    ends = handlers.map do |queue, handler|
      id = c.add(queue, "", maxtries: 1)
      run_jobs(1, through: c, queues: [queue]) do |job|
        job.worker.stop unless job.stopping?
        handler.call(job)
      end
      b.show(id)&.fetch("state")
    end
    assert_equal ["queued", "queued", "dead", nil], ends
  end

  def test_an_unknown_option_is_an_error
    error = assert_raises(ArgumentError) { Disqo::Worker.new(client(nil), queues: ["q"], ack_on_return: false) { nil } }
    assert_includes error.message, "ack_on_return"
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

  def test_a_node_is_restarted
    b = broker
    c = client(b.url)
    bodies = Queue.new
    go_on = Queue.new
    work(c, threads: 2) do |job|
      bodies << job.body
      go_on.pop
    end
    c.add("q", "before", retry: 600)
    assert_equal "before", bodies.pop
    b.stop
    b.start
    client(b.url).add("q", "after")
    assert_equal "after", bodies.pop
    go_on.close
    wait("both jobs are done") { b.jobs.zero? }
    assert_empty bodies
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

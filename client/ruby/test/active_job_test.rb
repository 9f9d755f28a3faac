# frozen_string_literal: true

require "tempfile"
require_relative "helper"

# Runs disqo-worker as users do. The process of the test adds the jobs.
class ActiveJobTest < DisqoTest
  BROKER = Broker.new
  Minitest.after_run { BROKER.remove }
  ENV["DISQO_URL"] = BROKER.url
  require_relative "jobs"

  def teardown
    super
    BROKER.call("DEBUG", "FLUSHALL")
  end

  def test_retry_on_runs_the_job_as_often_as_it_says
    start
    ReportJob.perform_later("try", error: "ReportJob::Again")
    assert_equal([["try", 1], ["try", 2], ["try", 3], ["gave up", 3]], Array.new(4) { report.first(2) })
    wait("nothing is left") { BROKER.jobs.zero? }
  end

  def test_discard_on
    start
    ReportJob.perform_later("try", error: "ReportJob::Never")
    assert_equal %w[try discarded], Array.new(2) { report.first }
    wait("nothing is left") { BROKER.jobs.zero? }
  end

  def test_an_unhandled_error_makes_the_job_dead
    start
    id = ReportJob.perform_later("try", error: "KeyError").provider_job_id
    assert_equal id, report.last
    wait("the job is dead") { BROKER.show(id)["state"] == "dead" }
    assert_match(/\AKeyError: as told\n.*jobs\.rb:\d+/, BROKER.show(id)["reason"])
  end

  def test_delays
    added = Time.now
    ReportJob.set(wait: 1).perform_later("soon")
    ReportJob.set(wait_until: Time.now + 1.5).perform_later("later")
    job = ReportJob.set(wait: 10 * 365 * 86_400).perform_later("in ten years")
    start("--threads", "1") # keeps the order if both are due by then
    assert_equal "soon", report.first
    assert_operator Time.now - added, :>=, 1
    assert_equal "later", report.first
    assert_operator Time.now - added, :>=, 1.5
    assert_equal 315_360_000, BROKER.show(job.provider_job_id)["delay"]
  end

  def test_priority
    [30, 10, 20].each { |n| ReportJob.set(priority: n).perform_later(n.to_s) }
    start("--threads", "1")
    assert_equal %w[10 20 30], Array.new(3) { report.first }
  end

  def test_the_job_of_a_killed_worker_runs_on_another_one
    use(CLIENT, retry: 1)
    killed = start("--threads", "1")
    ReportJob.perform_later("run", seconds: 600)
    assert_equal killed, report[2]
    finish(killed, "KILL")
    assert_equal start("--stop-time", "0.1"), report[2]
  end

  def test_the_held_job_of_a_killed_worker_runs_at_once_on_another_one
    workers = Array.new(2) { start("--held", "--stop-time", "0.1") }
    ReportJob.perform_later("run", seconds: 600)
    killed = report[2]
    finish(killed, "KILL")
    assert_equal workers - [killed], [report[2]] # long before its RETRY
  end

  def test_a_job_longer_than_its_retry_runs_once
    start
    with_short_lease do |lease|
      use(CLIENT, retry: lease)
      id = ReportJob.perform_later("run", seconds: 2.5 * lease).provider_job_id
      wait("the job is done") { BROKER.show(id).nil? }
      assert_equal(1, BROKER.call("QPEEK", "reports", "100").count { |*, body| body.include?(id) })
    end
  end

  def test_sigterm_gives_a_long_job_back
    pid = start("--stop-time", "0.1")
    id = ReportJob.perform_later("run", seconds: 60).provider_job_id
    report
    assert_predicate finish(pid, "TERM"), :success?
    assert_equal "queued", BROKER.show(id)["state"]
  end

  def test_a_second_ctrl_c_ends_the_process_whatever_its_job_does
    log = Tempfile.new.tap { |file| @ends << -> { file.close! } }
    pid = start("--stop-time", "600", log: log.path)
    id = StubbornJob.perform_later.provider_job_id
    report
    Process.kill("INT", pid)
    line = "600 s for 1 running job: job #{id} (StubbornJob) of queue default; press Ctrl-C again to stop now"
    wait("the worker says what it waits for") { File.read(log).include?(line) }
    first = Timing.now
    wait("a SIGINT is no copy of the first one") { Timing.now > first + 0.1 }
    Process.kill("INT", pid)
    assert_predicate Process.wait2(pid).last, :success?
    assert_equal ["queued", 0], BROKER.show(id).values_at("state", "tries")
  end

  def test_the_broker_is_restarted
    start
    ReportJob.perform_later("before")
    report
    wait("the job is done") { BROKER.jobs.zero? }
    BROKER.stop("KILL")
    BROKER.start
    ReportJob.perform_later("after")
    assert_equal "after", report.first
  end

  # Application and workers know one of three nodes. They are restarted one after another while jobs run.
  def test_a_cluster_is_restarted
    nodes = cluster
    use(client(nodes[0].url))
    start(url: nodes[0].url)
    nodes.each_with_index do |node, number|
      ReportJob.perform_later("during #{number}", seconds: 1)
      assert_equal "during #{number}", report.first
      node.stop(number.odd? ? "KILL" : "TERM")
      ReportJob.perform_later("without #{number}")
      assert_equal "without #{number}", report.first
      node.start
    end
    wait("all jobs are done once") { nodes.all? { |node| node.jobs.zero? } }
  end

  def test_wrong_arguments
    [%w[--require missing], %w[--threads 0], %w[extra]].each do |arguments|
      _, status = Process.wait2(spawn(*arguments))
      assert_equal 1, status.exitstatus
    end
  end

  private

  # Starts disqo-worker and returns its process id.
  def start(*arguments, **options)
    pid = spawn("--require", File.join(__dir__, "jobs.rb"), *arguments, **options)
    @ends << -> { finish(pid, "TERM") }
    pid
  end

  def spawn(*arguments, url: BROKER.url, log: ENV.fetch("WORKER_LOG", IO::NULL))
    Process.spawn({ "DISQO_URL" => url }, "disqo-worker", *arguments, %i[out err] => log)
  end

  # Adds the jobs of this test through another client, and reads their reports there.
  def use(client, **options)
    @client = client
    ReportJob.queue_adapter = ActiveJob::QueueAdapters::DisqoAdapter.new(client, retry: 600, **options)
    @ends << -> { ReportJob.queue_adapter = ActiveJob::Base.queue_adapter }
  end

  def finish(pid, signal)
    Process.kill(signal, pid)
    Process.wait2(pid).last
  rescue Errno::ESRCH, Errno::ECHILD
    nil # the test has ended it
  end

  # The next report: text, executions, process and id of the job.
  def report
    client = @client || CLIENT
    job = client.get("reports", timeout: Broker::LIMIT) or flunk "no report"
    client.tell(job, "ACKJOB")
    JSON.parse(job.body)
  end
end

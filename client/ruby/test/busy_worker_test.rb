# frozen_string_literal: true

require_relative "helper"

# A busy thread fetches its next job in the write that acknowledges the last one.
class BusyWorkerTest < DisqoTest
  BOTH = %w[ACKJOB GETJOB].freeze

  def setup
    super
    @broker = broker
    @client = client(@broker.url)
    @refusal = nil # gets each command, as the block of a Proxy does
    @proxy = proxy(@broker) { |words| @refusal&.call(words) }
    @through = client(@proxy.url)
    @clock = Timing.now
  end

  def test_a_job_takes_one_round_trip
    [{}, { held: true }, { queues: %w[empty q] }, { queues: %w[empty q], round_robin: true }].each do |options|
      @client.add_all("q", Array.new(5, ""))
      assert_equal [%w[GETJOB], *[BOTH] * 4, %w[ACKJOB]], writes_of(5, **options), options
    end
  end

  def test_a_job_with_a_result_takes_one_round_trip
    ids = @client.add_all("q", %w[a LOCAL c], keep: 600)
    assert_equal [%w[GETJOB], BOTH, BOTH, %w[ACKJOB]], writes_of(3) { |job| job.result = job.body }
    assert_equal(%w[a LOCAL c], ids.map { |id| @client.wait(id).result })
  end

  def test_threads_that_share_a_write_keep_their_own_results
    ids = @client.add_all("q", Array.new(200, &:to_s), keep: 600)
    work(@client, threads: 10) { |job| job.result = job.body if job.body.to_i.odd? }
    assert_equal(Array.new(200) { |n| n.to_s if n.odd? }, ids.map { |id| @client.wait(id).result })
  end

  def test_the_next_job_is_fetched_only_before_a_quick_hook
    @client.add_all("q", %w[quick quick slow quick quick quick])
    done = ->(job, *) { @clock += 0.01 if job.body == "slow" }
    alone = [%w[ACKJOB], %w[GETJOB]]
    assert_equal [%w[GETJOB], *alone, BOTH, BOTH, *alone, BOTH, %w[ACKJOB]], writes_of(6, done: done)
  end

  def test_the_hook_runs_between_the_report_and_the_next_job
    @client.add_all("q", %w[1 2 3])
    events = []
    writes_of(3, done: ->(*) { events << @broker.jobs }) { |job| events << job.body }
    assert_equal ["1", 2, "2", 1, "3", 0], events
  end

  def test_a_job_that_waits_for_the_hook_is_renewed
    *, last = @client.add_all("q", %w[1 2 3])
    done = lambda do |job, *|
      next unless job.body == "2"

      @clock += 1
      wait("a renewal") { commands("WORKING").any? { |_, delivery| delivery.start_with?(last) } }
    end
    writes_of(3, done: done)
    assert_equal ["", 0], [@log.string, @broker.jobs]
  end

  def test_a_hook_that_stops_the_worker_starts_no_further_job
    *, last = @client.add_all("q", %w[1 2 3])
    writes_of(3, done: ->(job, *) { job.worker.stop if job.body == "2" })
    assert_equal 1, commands("NACK").size
    job = @client.get("q")
    assert_equal [last, 0], [job.id, job.tries]
  end

  def test_a_hook_that_ends_its_thread_strands_no_job
    @client.add_all("q", %w[1 2 3])
    writes_of(3, done: ->(job, *) { Thread.exit if job.body == "2" })
    assert_equal [1, 0], [commands("NACK").size, @broker.jobs]
  end

  def test_held_jobs_of_a_thread_use_one_connection_and_return_when_it_ends
    @client.add_all("q", %w[1 2 3], retry: 600)
    holders = []
    writes_of(3, held: true) do |job|
      holders << @broker.show(job.id)["worker-addr"]
      next unless job.body == "3"

      @broker.call("CLIENT", "KILL", holders.last)
      wait("the job is back") { @broker.show(job.id)["state"] == "queued" }
    end
    assert_equal [1, 0], [holders.uniq.size, @broker.jobs]
  end

  def test_a_refused_report_loses_no_fetched_job
    ["TRYAGAIN later", "OOM no room"].product([false, true], [600, 0]) do |error, held, lease|
      ids = @client.add_all("q", %w[1 2], retry: lease, keep: 600)
      errors = [error]
      @refusal = ->(words) { errors.shift if words.first == "ACKJOB" }
      tries = []
      writes_of(2, held: held) { |job| job.result = (tries << (job.tries + job.crashes)) && job.body }
      assert_equal [[0, 0], %w[1 2]], [tries, ids.map { |id| @client.wait(id).result }]
      assert_includes @proxy.writes, [["ACKJOB", ids.first, "RESULT", "1"]]
    end
  end

  def test_a_refused_fetch_does_not_repeat_the_report
    ["LEAVING it stops", "TRYAGAIN later", "OOM no room"].each do |error|
      ids = @client.add_all("q", %w[1 2 3])
      @refusal = ->(words) { error if words.first == "GETJOB" && words.include?("LOCAL") }
      writes_of(3)
      assert_equal ids, commands("ACKJOB").map(&:last), error
    end
  end

  def test_no_fetch_goes_with_the_report_of_a_suspect
    suspect, = @client.add_all("q", %w[suspect other])
    @broker.call("GETJOB", "HELD", "FROM", "q") # its connection closes, which is a crash
    wait("it is back") { @broker.call("QLEN", "q") == 2 }
    work(@through, threads: 2, held: true) { nil }
    wait("both jobs are done") { @broker.jobs.zero? }
    assert_includes @proxy.writes, [["ACKJOB", suspect]]
  end

  def test_a_busy_worker_returns_to_its_configured_address
    first, other, third = cluster
    through = client(first.url)
    through.call("PING")
    first.stop
    client(other.url).add_all("q", Array.new(50, ""), replicate: 1)
    restarted = false
    work(through, threads: 1) do |job|
      first.start unless restarted
      restarted = true
      [other, third].find { |node| node.port == job.node.url.port }&.call("ADDJOB", "q", "", 0, "REPLICATE", 1)
    end
    wait("the node is back") { restarted }
    wait("it fetches there again") { first.call("CLIENT", "LIST").include?("cmd=getjob") }
  end

  private

  def commands(name) = @proxy.writes.flatten(1).select { |words| words.first == name }

  # Runs a thread that stops the worker in its last job. Returns the names of the commands in each write, without those
  # of discovery. The clock stands still, however slow the machine is.
  def writes_of(count, queues: ["q"], **options)
    @proxy.writes.clear
    worker = Disqo::Worker.new(@through, queues: queues, threads: 1, **options) do |job|
      yield job if block_given?
      worker.stop if (count -= 1).zero?
    end
    @ends << -> { worker.stop }
    Timing.stub(:now, -> { @clock }) { assert Thread.new { worker.run(signals: []) }.join(Broker::LIMIT) }
    @proxy.writes.map { |write| write.map(&:first) } - [%w[HELLO]]
  end
end

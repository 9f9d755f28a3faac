# frozen_string_literal: true

require_relative "helper"

# What a worker's threads send together, and what a job costs.
class BatchTest < DisqoTest
  def setup
    super
    @broker = broker
    @client = client(@broker.url)
    @commands = []
  end

  def test_threads_share_round_trips
    ids = @client.add_all("q", Array.new(300, ""))
    runs = Queue.new
    stop = work(client(@broker.url), threads: 10) { |job| runs << job.id }
    wait("all jobs are done") { @broker.jobs.zero? }
    stop.call
    assert_equal ids.sort, Array.new(runs.size) { runs.pop }.sort
    assert_operator @broker.call("INFO", "commandstats")[/cmdstat_ackjob:calls=(\d+)/, 1].to_i, :<, ids.size
  end

  def test_not_all_threads_wait_for_the_same_round_trip
    @client.add_all("q", Array.new(300, ""))
    work(watched, threads: 9) { nil }
    wait("all jobs are done") { @broker.jobs.zero? }
    assert_operator @commands.filter_map { |name, *ids| ids.size if name == "ACKJOB" }.max, :<=, 3
  end

  def test_short_jobs_and_adds_cost_no_thread_ping_or_renewal
    Timing.stub(:now, Timing.now) do # however slow the machine is
      before = Thread.list
      through = watched
      5.times { through.add("q", "") }
      renewing = []
      run_jobs(5, through: through) { renewing |= (Thread.list - before).map(&:inspect).grep(%r{disqo/lease\.rb}) }
      assert_equal [[], []], [@commands.map(&:first) & %w[PING WORKING], renewing]
    end
  end

  def test_no_job_is_fetched_without_a_free_thread
    @client.add_all("q", Array.new(30, ""))
    started = Queue.new
    go_on = Queue.new
    work(@client, threads: 4) { (started << true) && go_on.pop }
    @ends << -> { go_on.close }
    [4, 8, 12].each do |count|
      wait("the threads are busy") { started.size == count }
      assert_equal 30 - count, @broker.call("QLEN", "q")
      4.times { go_on << true }
    end
  end

  # A job that never expires gives its queue to the leader.
  def test_a_batch_keeps_the_order_of_the_queues
    cluster.first(2).product([600, Timing::TTL_MAX], [false, true]).each_with_index do |(node, ttl, turns), n|
      queues = %w[a empty b].map { |name| "#{name}#{n}" }
      through = client(node.url)
      queues.values_at(2, 0).each { |queue| through.add_all(queue, [queue[0]] * 3, ttl: ttl) }
      _, jobs = through.exchange([], queues, 4, round_robin: turns)
      assert_equal turns ? "aabb" : "aaab", jobs.map(&:body).sort.join
    end
  end

  def test_a_refused_report_fails_no_other
    refused, = @client.add_all("q", Array.new(20, ""))
    work(watched { |words| "NOPERM no" if words.first == "ACKJOB" && words.include?(refused) }, threads: 5) { nil }
    wait("only that job is left") { @broker.jobs == 1 && @log.string.include?("no node took ACKJOB #{refused}") }
    assert @broker.show(refused)
  end

  def test_the_next_job_does_not_wait_for_a_report_that_is_repeated
    first, second = @client.add_all("q", %w[1 2])
    stuck = true
    work(watched { |words| "TRYAGAIN later" if stuck && words == ["ACKJOB", first] }, threads: 1) { nil }
    @ends << -> { stuck = false }
    wait("the second job is back") { @commands.assoc("NACK") && @broker.show(second)["state"] == "queued" }
    stuck = false
    wait("both jobs are done") { @broker.jobs.zero? }
  end

  def test_bodies_of_any_size_arrive_unchanged
    bodies = ["", "\r\n", "$-1\r\n", *[16_300, 16_384, 40_000, 3 << 19].map { |size| Random.bytes(size) }, "end"]
    @client.add_all("q", bodies)
    jobs = []
    jobs.concat(@client.exchange([], ["q"], bodies.size, round_robin: false).last) while jobs.size < bodies.size
    assert_equal(bodies.map(&:b), jobs.map { |job| job.body.b })
  end

  # Its GETJOB is answered when the time to stop is over.
  def test_a_job_that_cannot_go_back_runs_in_a_stopping_worker
    id = @client.add("q", "", retry: 0)
    worker = ended = nil
    late = watched do |words|
      next unless words.first == "GETJOB"

      worker.stop
      wait("the time to stop is over") { worker.cut_off? } && nil
    end
    worker = Disqo::Worker.new(late, queues: ["q"], threads: 1, stop_time: 0) do |job|
      @client.call("PING") # Stopped would arrive during a wait
      ended = job.id
    end
    worker.run(signals: [])
    assert_equal id, wait("the job has run") { ended }
    wait("it is acknowledged") { @broker.jobs.zero? }
  end

  private

  def watched(&intercept) = client(proxy(@broker) { |words| (@commands << words) && intercept&.call(words) }.url)
end

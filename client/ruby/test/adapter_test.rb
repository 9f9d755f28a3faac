# frozen_string_literal: true

require_relative "helper"
require "disqo/application"

# The adapter, with workers in this process.
class AdapterTest < DisqoTest
  Adapter = ActiveJob::QueueAdapters::DisqoAdapter
  Application = Disqo.const_get(:Application)
  Priority = Disqo.const_get(:Priority)

  class BlockJob < ActiveJob::Base
    class Again < StandardError; end

    # Active Job has these since version 7.
    attr_accessor :successfully_enqueued, :enqueue_error

    cattr_accessor :block
    self.logger = Logger.new(IO::NULL)
    queue_as :q
    discard_on Disqo::Stopped # as `discard_on Exception` does
    retry_on Again, wait: 600, jitter: 0

    def perform(*arguments) = block.call(self, *arguments)
  end

  def setup
    super
    @broker = broker
    @client = client(@broker.url)
    use(@client)
  end

  def test_priorities_keep_their_order
    order = [-(2**40), -(2**31), -5000, -2000, -900, -899, -10, -0.5, nil, 0.25, 1.5r, "3", 1024, 1_800_000_000,
             1_800_000_001, 2**70]
    jobs = order.each_with_index.map { |priority, n| BlockJob.new(n).tap { |job| job.priority = priority } }
    jobs.reverse_each(&:enqueue)
    assert_equal(jobs.map(&:provider_job_id), jobs.map { @client.get("q").id })
    assert_equal([1024, 1024], [0, nil].map { |priority| Priority.of(priority) })
    assert_equal([0, (2**32) - 1], [-1e300, Float::INFINITY].map { |priority| Priority.of(priority) })
    assert_raises(ArgumentError) { BlockJob.new.tap { |job| job.priority = "high" }.enqueue }
  end

  def test_jobs_do_not_expire
    [{}, { wait: -5 }, { wait: 400.days }, { wait_until: Time.utc(9999) }].each do |options|
      job = @broker.show(BlockJob.set(options).perform_later.provider_job_id)
      assert_operator job["ttl"], :>, 100 * 365 * 86_400
    end
  end

  def test_options_are_defaults_and_a_ttl_begins_when_the_job_is_due
    use(@client, ttl: 600, priority: 5, retry: 0)
    job = @broker.show(BlockJob.set(wait: 9000, priority: 1).perform_later.provider_job_id)
    assert_equal [Priority.of(1), true], [job["priority"], job["ttl"] > 9000]
    assert_equal Priority.of(5), @broker.show(BlockJob.perform_later.provider_job_id)["priority"]
    use(@client, unique: "key")
    assert_includes @log.string, "with unique:"
  end

  def test_an_unknown_option_is_an_error
    %i[count_retries keep_place ack_on_return maxtires].product([true, false, nil]) do |name, value|
      assert_includes assert_raises(ArgumentError) { Adapter.new(@client, name => value) }.message, name.to_s
    end
  end

  def test_keep
    use(@client, keep: 1.hour)
    id = BlockJob.perform_later.provider_job_id
    perform(1) { "by chance" }
    assert_equal ["finished", 3600], @broker.show(id).values_at("state", "keep")
    assert_nil @client.wait(id).result
  end

  def test_enqueue_all
    jobs = Array.new(2500) { |n| BlockJob.new(n) }
    jobs.last.scheduled_at = Time.now.to_f + 600
    assert_equal 2500, BlockJob.queue_adapter.enqueue_all(jobs)
    assert_equal [2499, 2500], [@client.call("QLEN", "q"), jobs.map(&:provider_job_id).uniq.size]
    assert jobs.all?(&:successfully_enqueued)
  end

  def test_enqueue_all_says_which_jobs_were_not_added
    @client.call("PAUSE", "paused", "in")
    jobs = %w[q paused q].map { |queue| BlockJob.new.tap { |job| job.queue_name = queue } }
    error = assert_raises(Disqo::Refused) { BlockJob.queue_adapter.enqueue_all(jobs) }
    assert_equal([[true, nil], [false, error], [true, nil]],
                 jobs.map { |job| [job.successfully_enqueued, job.enqueue_error] })
    assert_equal [2, nil], [@broker.jobs, jobs[1].provider_job_id]
    @broker.stop
    assert_raises(Disqo::Unreachable) { BlockJob.queue_adapter.enqueue_all(jobs) }
    assert jobs.none?(&:successfully_enqueued)
  end

  def test_every_unhandled_error_makes_the_job_dead
    names = %w[NotImplementedError LoadError SystemStackError SystemExit Interrupt NoMemoryError Exception]
    ids = names.map { |name| BlockJob.perform_later(name).provider_job_id }
    data = BlockJob.new.serialize
    broken = { "JSON::ParserError" => "{", "NameError" => JSON.generate(data.merge("job_class" => "Gone")),
               "ActiveJob::DeserializationError" =>
                 JSON.generate(data.merge("arguments" => [{ "_aj_serialized" => "Gone" }])) }
    ids += @client.add_all("q", broken.values)
    perform(ids.size) { |_, name| raise name.constantize, "as told" }
    assert_equal((names + broken.keys).map { |name| ["dead", name] },
                 ids.map { |id| @broker.show(id).then { |job| [job["state"], job["reason"][/\A\S+(?=:)/]] } })
  end

  def test_a_paused_queue_takes_a_retry
    id = BlockJob.perform_later.provider_job_id
    @client.call("PAUSE", "q", "in")
    errors = perform(1) { raise BlockJob::Again }
    assert_equal [600], errors.map(&:seconds)
    assert_equal ["active", 1, 1], @broker.show(id).values_at("state", "backing-off", "tries")
  end

  def test_each_run_adds_its_jobs_through_a_failover
    id = BlockJob.perform_later.provider_job_id
    errors = [:close, :close, "LOADING wait", "ERR the leader has failed before it answered"]
    use(client(proxy(@broker) { |words| errors.shift if words.first == "ADDJOB" }.url))
    BlockJob.block = ->(_) { [1, 1, 2].each { |n| BlockJob.set(queue: "next").perform_later(n) } }
    [3, 6].each do |total|
      Adapter.perform(@client.get("q"))
      assert_equal [total, 1], [@client.call("QLEN", "next"), @client.call("ENQUEUE", id)]
    end
  end

  def test_a_fan_out_reserves_a_bounded_number_of_keys
    keys = Disqo.const_get(:CallKeys).new
    start = Timing.now
    times = [0, 4, 31].map do |later|
      Timing.stub(:now, start + later) { Array.new(2500) { keys.keyed(["q", "", {}]).last[:unique_for] }.tally }
    end
    all = { 30 => 1000, 3 => 1000, nil => 500 }
    assert_equal [all, { 3 => 1000, nil => 1500 }, all], times
  end

  def test_only_a_retry_has_a_key_for_an_hour
    keys = []
    use(client(proxy(@broker) { |words| (keys << words.last(2)) && nil if words.include?("UNIQUE") }.url))
    BlockJob.perform_later
    perform(1) { |job| BlockJob.set(queue: "next").perform_later && job.retry_job(queue: "next") }
    assert_equal [%w[FOR 30], %w[FOR 3600]], keys
  end

  def test_empty_options_are_not_set
    use(@client, retry: "", ttl: "", priority: "", maxtries: "", timeout: "", unique: "", delay: "")
    jobs = Array.new(2) { BlockJob.new.tap { |job| job.priority = "" }.tap(&:enqueue) }
    assert_equal([[60, 1024]] * 2,
                 jobs.map { |job| @broker.show(job.provider_job_id).values_at("retry", "priority") })
    assert_equal 2, @broker.jobs
  end

  def test_a_job_that_polls_adds_its_follow_ups_in_each_run
    id = BlockJob.perform_later.provider_job_id
    use(@client, followup: true)
    lose = ["ENQUEUE", id]
    postpone = ["NACK", id, "FREE"]
    [[[1, 1, 2], 3, lose], [[3, 1, 1], 6, postpone], [[1], 7, postpone], [[1], 8, lose]].each do |args, total, ending|
      BlockJob.block = ->(_) { args.each { |n| BlockJob.set(queue: "next").perform_later(n) } }
      Adapter.perform(@client.get("q"))
      assert_equal [total, 1], [@client.call("QLEN", "next"), @client.call(*ending)]
    end
  end

  def test_a_job_comes_again_if_its_follow_up_is_refused_for_now
    @client.call("PAUSE", "next", "in")
    { false => Disqo::Bury, true => Disqo::Postpone }.each do |followup, ending|
      use(@client, followup: followup)
      BlockJob.perform_later
      assert_kind_of ending, perform(1) { BlockJob.set(queue: "next").perform_later }.first
    end
  end

  # Each job class may have its own adapter, and a job may ask in another thread. Newer continuations pass the job.
  def test_stopping
    BlockJob.perform_later
    answers = Queue.new
    BlockJob.block = lambda do |job|
      answers << job.queue_adapter.stopping?
      wait("the worker stops") { job.queue_adapter.stopping?(job) }
      answers << Thread.new { Adapter.new(@client).stopping? }.value
    end
    stop = work(@client, threads: 1) { |job| Adapter.perform(job) }
    refute answers.pop
    stop.call
    assert answers.pop(true)
    assert_equal 0, @broker.jobs
  end

  def test_a_job_that_is_cut_off_is_not_discarded
    id = BlockJob.perform_later.provider_job_id
    started = Queue.new
    BlockJob.block = ->(_) { (started << true) && sleep }
    stop = work(@client, threads: 1, stop_time: 0) { |job| Adapter.perform(job) }
    started.pop
    stop.call
    assert_equal ["queued", 0], @broker.show(id).values_at("state", "tries")
  end

  def test_a_job_learns_that_it_is_lost
    @broker.call("QSET", "*", "RETRY", "30") # the first WORKING may come before DELJOB, so another one must follow
    BlockJob.perform_later
    errors = perform(1) do |job|
      raise "lost too early" if job.queue_adapter.lost?

      @broker.call("DELJOB", job.provider_job_id)
      wait("the lease is lost") { job.queue_adapter.lost? }
    end
    assert_equal [nil], errors
    assert_includes @log.string, "its lease is lost"
  end

  # Rails wraps its reloader and executor around this callback.
  def test_jobs_run_within_the_execute_callbacks
    steps = []
    around = ->(_, inner) { (steps << :before) && inner.call && (steps << :after) }
    ActiveJob::Callbacks.singleton_class.set_callback(:execute, :around, around)
    @ends << -> { ActiveJob::Callbacks.singleton_class.reset_callbacks(:execute) }
    BlockJob.perform_later
    perform(1) { steps << :job }
    assert_equal %i[before job after], steps
  end

  def test_the_worker_follows_the_queue_name_prefix
    application = Application.new(Logger.new(@log))
    assert_equal [%w[default], %w[mail], ""], [application.queues([]), application.queues(%w[mail]), @log.string]
    ActiveJob::Base.stub(:queue_name_prefix, "staging") do
      assert_equal %w[staging_default], application.queues([])
      application.queues(%w[staging_mail mail 2 staging_*])
    end
    assert_equal ["adds jobs to staging_mail", "wildcards", "wildcards"], @log.string.scan(/adds jobs.*|wildcards/)
  end

  def test_the_worker_uses_the_client_of_the_adapter
    application = Application.new(Logger.new(@log))
    ActiveJob::Base.stub(:queue_adapter, BlockJob.queue_adapter) do
      [nil, "", @broker.url].each { |url| ENV.stub(:fetch, url) { assert_same @client, application.client } }
      ENV.stub(:fetch, "disqo://worker:secret@127.0.0.1:1") { refute_same @client, application.client }
    end
    ActiveJob::Base.stub(:queue_adapter, ActiveJob::QueueAdapters::InlineAdapter.new) { application.client }
    assert_includes @log.string, "the queue adapter is ActiveJob::QueueAdapters::InlineAdapter"
  end

  private

  def use(client, **options) = BlockJob.queue_adapter = Adapter.new(client, **options)

  def perform(count, &block)
    BlockJob.block = block
    run_jobs(count) { |job| Adapter.perform(job) }
  end
end

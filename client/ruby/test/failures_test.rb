# frozen_string_literal: true

require_relative "helper"

# What becomes of a job whose handler does not succeed.
class FailuresTest < DisqoTest
  class Mute < StandardError
    def message = raise("no message")
  end

  def setup
    super
    @broker = broker
    @client = client(@broker.url)
  end

  def test_every_kind_of_failure_waits_and_the_worker_goes_on
    failures = { "NotImplementedError" => -> { raise NotImplementedError }, "SystemExit" => -> { exit },
                 "Disqo::Stopped" => -> { raise Disqo::Stopped, "not by the worker" }, Mute.name => -> { raise Mute },
                 "Disqo::Worker::ThreadKilled" => -> { Thread.exit }, "RuntimeError" => -> { raise "\xFF\xFE".b * 600 },
                 "ArgumentError" => -> { raise Disqo::Postpone, nil } }
    ids = @client.add_all("q", failures.keys, backoff: [600, 600])
    run_jobs(ids.size) { |job| failures[job.body].call }
    ids.zip(failures.keys) do |id, name|
      job = @broker.show(id)
      assert_equal [1, 1, name], [job["backing-off"], job["tries"], job["reason"][/\A[\w:]*\w/]]
      assert_operator job["next-requeue-within"], :>, 300_000, "its own back-off applies"
    end
  end

  def test_without_a_backoff_of_the_broker_the_delay_grows_with_the_tries_up_to_a_limit
    @broker.call("CONFIG", "SET", "default-backoff", "no")
    delays = Queue.new
    watched = proxy(@broker) { |words| (delays << words[2...-2]).then { nil } if words.first == "NACK" }
    [0, 1, 4, 20].each do |tries|
      @client.add("q", "", maxtries: tries + 1)
      tries.times { @client.tell(@client.get("q"), "NACK") }
      run_jobs(1, through: client(watched.url)) { raise "no" }
    end
    assert_equal [[], %w[DELAY 1], %w[DELAY 8], %w[DELAY 300]], Array.new(4) { delays.pop }
  end

  def test_the_default_backoff_of_the_broker_is_not_overridden
    options = Queue.new
    watched = proxy(@broker) { |words| (options << words[2...-2]).then { nil } if words.first == "NACK" }
    @client.add("q", "")
    run_jobs(2, through: client(watched.url)) { raise "no" }
    assert_equal [[], []], Array.new(2) { options.pop }
  end

  def test_postpone_is_rounded_up
    told = Queue.new
    watched = proxy(@broker) { |words| (told << words.drop(2)).then { nil } if words.first == "NACK" }
    @client.add("q", "")
    delays = [-1, 0.1]
    run_jobs(2, through: client(watched.url)) { raise Disqo::Postpone, delays.shift }
    assert_equal [%w[FREE], %w[DELAY 1 FREE]], [told.pop, told.pop]
  end

  def test_a_job_that_is_postponed_beyond_its_ttl_gets_a_new_one
    id = @client.add("q", "")
    run_jobs(1) { raise Disqo::Postpone, 200_000 }
    assert_operator @broker.show(id)["ttl"], :>, 280_000
  end

  def test_a_job_whose_ttl_cannot_be_extended_is_replaced
    old = @client.add("q", "body", retry: 70, priority: 3, maxtries: 4, backoff: [2, 60])
    @client.tell(@client.get("q"), "NACK", "DELAY", 0)
    run_jobs(1, through: refusing_ttl) { raise Disqo::Postpone, 200_000 }
    assert_nil @broker.show(old)
    job = @broker.show(@broker.call("JSCAN", "BUSYLOOP").last.first)
    assert_equal ["body", 200_000, 70, 3, 3, 2, 60],
                 job.values_at("body", "delay", "retry", "priority", "max-tries", "backoff-base", "backoff-max")
    assert_operator job["ttl"], :>, 280_000
  end

  def test_a_short_ttl_is_a_deadline
    id = @client.add("q", "", ttl: 600)
    run_jobs(1) { raise Disqo::Postpone, 700 }
    assert_equal ["dead", "postponed beyond its TTL"], @broker.show(id).values_at("state", "reason")
  end

  def test_a_wrapped_stopped_gives_the_job_back
    id = @client.add("q", "", maxtries: 1)
    started = Queue.new
    stop = work(@client, threads: 1, stop_time: 0) do
      started << true
      sleep
    rescue Disqo::Stopped
      raise Disqo::Bury, "as a template wraps errors"
    end
    started.pop
    stop.call
    assert_equal ["queued", 0], @broker.show(id).values_at("state", "tries")
  end

  def test_a_full_node_does_not_end_the_worker
    errors = { "CLIENT" => ["ERR max number of clients reached", "LOADING wait"], "GETJOB" => ["OOM full"],
               "ACKJOB" => ["TRYAGAIN later", "OOM full"] }
    full = proxy(@broker) { |words| errors[words.first]&.shift }
    @client.add("q", "")
    run_jobs(1, through: client(full.url)) { nil }
    assert_equal [0, []], [@broker.jobs, errors.values.flatten]
  end
end

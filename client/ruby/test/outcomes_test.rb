# frozen_string_literal: true

require_relative "helper"
require "active_job/queue_adapters/disqo_adapter"

# What the broker learns about each way in which a job ends or comes again.
class OutcomesTest < DisqoTest
  Adapter = ActiveJob::QueueAdapters::DisqoAdapter

  # Active Job has it since version 8.1.
  unless defined?(ActiveJob::Continuation)
    ActiveJob.const_set(:Continuation, Module.new).const_set(:Interrupt, Class.new(Interrupt))
  end

  class CallJob < ActiveJob::Base
    cattr_accessor :block
    self.logger = Logger.new(IO::NULL)
    queue_as :q
    retry_on IOError, wait: 0, attempts: 3
    retry_on(KeyError, attempts: 1) { nil }
    retry_on ThreadError, wait: 9000, priority: -5
    retry_on FiberError, wait: 60, queue: :other, priority: 3
    discard_on RangeError
    rescue_from(RegexpError) { retry_job }
    rescue_from(TypeError) { nil }

    def perform(*)
      block.call(self)
    rescue ActiveJob::Continuation::Interrupt
      retry_job
    end
  end

  def setup
    super
    @broker = broker
    @client = client(@broker.url)
    CallJob.queue_adapter = Adapter.new(@client)
  end

  def test_only_failures_count
    @client.call("QSET", "*", "BREAKER", 1, 600, "KEEP", 600)
    { IOError => ["queued", true], RegexpError => ["queued", true], KeyError => ["failed", true],
      RangeError => ["done", false], RuntimeError => ["dead", true], TypeError => ["done", false],
      ActiveJob::Continuation::Interrupt => ["queued", false], nil => ["queued", false] }.each do |error, (state, fail)|
      queue = error.inspect
      id, = Array.new(2) { CallJob.set(queue: queue).perform_later.provider_job_id }
      perform(1, queues: [queue]) { |job| error ? raise(error, "no") : job.retry_job }
      shown = @broker.show(id)
      open = @broker.call("GETJOB", "NOHANG", "FROM", queue).nil?
      assert_equal [state, fail ? "#{error}: no" : "", fail],
                   [shown["outcome"] || shown["state"], shown["reason"].to_s[/.*/], open], queue
      assert_includes shown["reason"].lines[1], __FILE__, "the trace begins in the job" if fail
    end
  end

  def test_without_a_breaker_the_history_says_why_a_job_was_discarded
    @client.call("QSET", "q", "KEEP", 600)
    id = CallJob.perform_later.provider_job_id
    perform(1) { raise RangeError, "no" }
    assert_equal "RangeError: no", @client.wait(id).reason
  end

  def test_a_retry_without_an_error_gives_up_its_place
    @client.call("QSET", "q", "ORDERED")
    ids = Array.new(3) { CallJob.perform_later.provider_job_id }
    perform(2, &:retry_job)
    assert_equal [ids.last, ""], [@client.get("q").id, @log.string]
  end

  def test_a_continuation_keeps_its_place
    @client.call("QSET", "q", "ORDERED")
    first, = Array.new(2) { CallJob.perform_later.provider_job_id }
    perform(1) { raise ActiveJob::Continuation::Interrupt }
    assert_equal first, @client.get("q").id
  end

  def test_each_kick_gives_the_attempts_again
    id = CallJob.perform_later.provider_job_id
    3.times do
      executions = []
      perform(3) { |job| (executions << job.executions) && raise(IOError) }
      assert_equal [[1, 2, 3], 1], [executions, @client.call("KICKJOB", id)]
    end
  end

  def test_a_job_that_kills_its_workers_has_limited_tries
    id = CallJob.perform_later.provider_job_id
    maxtries = Adapter.const_get(:MAXTRIES)
    lose = ->(times) { times.times { @client.tell(@client.get("q"), "NACK") } }
    2.times do
      lose.call(maxtries - 1)
      assert_kind_of Disqo::Retry, perform(1) { raise IOError }.first
    end
    lose.call(maxtries)
    perform(1) { nil }
    assert_equal ["dead", "its worker was lost 10 times"],
                 @broker.show(id).values_at("state", "reason").map { _1[/.*/] }
    @client.call("KICKJOB", id)
    assert_equal [nil], perform(1) { nil }
  end

  def test_a_retry_gets_its_priority_and_a_new_ttl
    @client.call("QSET", "q", "TTL", 600)
    id = CallJob.perform_later.provider_job_id
    perform(1) { raise ThreadError }
    assert_equal Disqo.const_get(:Priority).of(-5), @broker.show(id)["priority"]
    assert_operator @broker.show(id)["ttl"], :>, 9000
  end

  def test_no_setting_refuses_a_retry_from_another_queue
    @client.call("QSET", "other", "ORDERED", "MAXJOBS", 1)
    @client.add("other", "", group: "ann")
    id = CallJob.perform_later.provider_job_id
    perform(1) { raise FiberError }
    assert_equal [nil, 2], [@broker.show(id), @client.call("QLEN", "other")]
  end

  def test_a_deleted_job_does_not_come_back_as_its_retry
    [ThreadError, FiberError].each do |error|
      CallJob.perform_later
      perform(1) { |job| @broker.call("DELJOB", job.provider_job_id) && raise(error) }
      assert_equal 0, @broker.jobs, error
    end
  end

  def test_a_retry_that_waits_for_another_queue_lets_other_jobs_pass
    @client.call("PAUSE", "other", "in")
    id = CallJob.perform_later.provider_job_id
    assert_kind_of Disqo.const_get(:NoRoom), perform(1) { raise FiberError }.first
    assert_equal [1, 0], @broker.show(id).values_at("backing-off", "tries")
  end

  def test_a_job_without_a_lease_is_retried_as_a_new_one
    CallJob.queue_adapter = Adapter.new(@client, retry: 0)
    CallJob.perform_later
    assert_nil perform(2) { |job| raise IOError if job.executions == 1 }.last
  end

  def test_a_plain_retry_is_a_new_job_only_if_its_nack_is_refused
    refusals = ["ERR refused"] * 2
    refusing = client(proxy(@broker) { |words| refusals.pop if words.include?("BODY") }.url)
    @client.add("q", "a", keep: 600)
    jobs = []
    run_jobs(4, through: refusing) do |job|
      raise Disqo::Fail, "no" if (jobs << job).size == 4

      raise Disqo::Retry.new(0, body: job.body.succ)
    end
    assert_equal [%w[a b c d], 3], [jobs.map(&:body), jobs.map(&:id).uniq.size]
    assert_equal "no", @client.wait(jobs.last.id).reason
  end

  def test_a_retry_that_cannot_be_stored_is_not_lost
    full = client(proxy(@broker) { |words| "OOM no room" if words.include?("BODY") }.url)
    id = CallJob.perform_later.provider_job_id
    perform(1, through: full) { raise ThreadError }
    assert_equal ["active", 1, 0], @broker.show(id).values_at("state", "backing-off", "tries")
  end

  private

  def perform(count, **options, &block)
    CallJob.block = block
    run_jobs(count, **options) { |job| Adapter.perform(job) }
  end
end

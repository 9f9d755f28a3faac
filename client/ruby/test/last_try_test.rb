# frozen_string_literal: true

require_relative "helper"
require "active_job/queue_adapters/disqo_adapter"

# What Active Job learns when MAXTRIES ends a job.
class LastTryTest < DisqoTest
  Adapter = ActiveJob::QueueAdapters::DisqoAdapter

  class FailingJob < ActiveJob::Base
    cattr_accessor :notes
    self.logger = Logger.new(IO::NULL)
    queue_as :q
    retry_on(IOError, wait: 0, attempts: 4) { |job, error| notes << [job.executions, error.class] }
    retry_on(KeyError, wait: 0, attempts: 2) { notes << :block }
    retry_on RangeError, wait: 0, attempts: 4
    retry_on(FiberError, wait: 0, queue: :other) { notes << :block }
    rescue_from(RegexpError) { retry_job }

    # Like attempts: :unlimited, which Active Job has since version 7.0.
    rescue_from(ThreadError) do |error|
      count = executions_for([ThreadError])
      retry_job(error: error, wait: determine_delay(seconds_or_duration_or_algorithm: 0, executions: count))
    end

    def perform(error) = raise(Object.const_get(error), "no")
  end

  # Active Job has after_discard since version 7.1.
  class DiscardingJob < FailingJob
    def run_after_discard_procs(_error) = notes << :after_discard
  end

  # After an error, a continuation of Rails 8.1 makes these calls before any handler has seen the error.
  class ContinuingJob < DiscardingJob
    discard_on ZeroDivisionError

    def perform(error)
      super
    rescue StandardError => e
      executions_for({ exception: e })
      retry_job
    end
  end

  def setup
    super
    @broker = broker
    @client = client(@broker.url)
    @client.call("QSET", "q", "MAXTRIES", 2, "KEEP", 600)
    FailingJob.queue_adapter = Adapter.new(@client)
    FailingJob.notes = []
  end

  def test_the_block_runs_once_for_each_death
    id = add(IOError)
    2.times do
      assert_equal ["dead", [:enqueue_retry, [2, IOError], :retry_stopped]], finish(id, 2)
      assert_equal [2, "IOError: no"], [@broker.show(id)["tries"], @broker.show(id)["reason"][/.*/]]
      @client.call("KICKJOB", id)
    end
    assert_equal 1, @log.string.scan("MAXTRIES 2 ends jobs").size
  end

  def test_retries_without_a_block
    assert_equal ["dead", %i[enqueue_retry retry_stopped]], finish(add(RangeError), 2)
    [RegexpError, ThreadError].each do |error|
      assert_equal ["dead", %i[enqueue_retry retry_stopped after_discard]], finish(add(error, DiscardingJob), 2)
    end
  end

  def test_a_continuation
    [TypeError, ZeroDivisionError, RegexpError].each do |error|
      assert_equal ["dead", %i[enqueue_retry retry_stopped after_discard]], finish(add(error, ContinuingJob), 2)
    end
    state, notes = finish(add(IOError, ContinuingJob), 2)
    assert_equal ["dead", [:enqueue_retry, [2, IOError], :retry_stopped]], [state, notes - [:after_discard]]
  end

  def test_as_many_attempts_as_tries
    assert_equal ["failed", %i[enqueue_retry block retry_stopped]], finish(add(KeyError), 2)
    refute_includes @log.string, "MAXTRIES"
  end

  def test_the_limit_of_the_job_counts
    id = add(IOError)
    @client.call("QSET", "q", "MAXTRIES", 1)
    assert_equal ["dead", [:enqueue_retry, [2, IOError], :retry_stopped]], finish(id, 2, client(@broker.url))
  end

  def test_a_user_without_show
    @client.call("ACL", "SETUSER", "ann", "on", ">secret", "~q", "+@consume")
    limited = client(@broker.url.sub("//", "//ann:secret@"))
    assert_equal ["dead", [:enqueue_retry, [2, IOError], :retry_stopped]], finish(add(IOError), 2, limited)
  end

  def test_a_worker_at_another_node
    @broker, other = cluster
    @client = client(@broker.url)
    @client.call("QSET", "q", "MAXTRIES", 2, "ACTIVE", 5)
    FailingJob.queue_adapter = Adapter.new(@client, replicate: 1, keep: 600)
    id = add(IOError)
    assert_equal [:enqueue_retry, [2, IOError], :retry_stopped], perform(2, client(other.url))
    assert_predicate @client.wait(id, timeout: Broker::LIMIT), :dead?
  end

  def test_a_retry_in_another_queue_is_not_ended
    @client.call("QSET", "q", "MAXTRIES", 1, "KEEP", 600)
    assert_equal ["failed", [:enqueue_retry]], finish(add(FiberError), 1)
    assert_equal 1, @client.call("QLEN", "other")
  end

  private

  def add(error, kind = FailingJob) = kind.perform_later(error.name).provider_job_id

  # Returns the hooks and events of so many deliveries.
  def perform(count, through)
    notes = FailingJob.notes = []
    ActiveSupport::Notifications.subscribed(->(name, *) { notes << name[/\w+/].to_sym }, /retry.*\.active_job/) do
      run_jobs(count, through: through) { |job| Adapter.perform(job) }
    end
    notes
  end

  def finish(id, count, through = @client)
    notes = perform(count, through)
    [@broker.show(id).values_at("outcome", "state").compact.first, notes]
  end
end

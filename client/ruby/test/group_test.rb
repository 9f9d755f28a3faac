# frozen_string_literal: true

require_relative "helper"
require "active_job/queue_adapters/disqo_adapter"

# Groups, and the settings of queues: with the client and worker, and with Active Job.
class GroupTest < DisqoTest
  Adapter = ActiveJob::QueueAdapters::DisqoAdapter

  class StepJob < ActiveJob::Base
    class Again < StandardError; end

    cattr_accessor :block
    self.logger = Logger.new(IO::NULL)
    queue_as :q
    message_group { arguments.first }
    retry_on(Again, wait: 1, attempts: 3, jitter: 0) { |_job, _error| nil }

    def perform(*arguments) = block.call(self, *arguments)
  end

  class SqsJob < StepJob
    def message_group_id = 7
  end

  def test_groups_and_quotas
    start("MAXJOBS", 3)
    @client.add_all("q", %w[1 2], group: "änn")
    @client.add("q", "3")
    assert_equal "MAXLEN", assert_raises(Disqo::Refused) { @client.add("q", "4") }.code
    groups = []
    run_jobs(3) { |job| groups << job.group }
    assert_equal ["änn", "änn", nil], groups
  end

  def test_a_group_rests
    start("FAIR")
    { "q" => %w[bob], "plain" => %w[ann bob] }.each do |queue, others|
      %w[ann ann bob].each { |group| @client.add(queue, group, group: group) }
      run_jobs(1, queues: [queue]) { raise Disqo::Postpone.new(60, group: true) }
      assert_equal others, @broker.call("GETJOB", "NOHANG", "COUNT", "9", "FROM", queue).map(&:last)
    end
    assert_equal 1, @log.string.scan("postponed without its group").size
  end

  def test_a_successor_keeps_the_group
    start("FAIR")
    first = @client.add("q", "x", group: "ann")
    run_jobs(1, through: refusing_ttl) { raise Disqo::Postpone, 2 * 86_400 }
    successor = @broker.call("JSCAN", "0", "BUSYLOOP", "STATE", "active").last.first
    assert_equal [false, "ann"], [successor == first, @broker.show(successor)["group"]]
  end

  def test_the_defaults_of_the_queue_apply_unless_the_user_has_chosen
    start("TTL", 600, "RETRY", 7, "MAXTRIES", 3)
    assert_in_delta 4200, @broker.show(@client.add("q", "x", delay: 3600))["ttl"], 60
    job = shown(StepJob.set(wait: 3600).perform_later("ann"))
    assert_equal [7, 3, true], [job["retry"], job["max-tries"], job["ttl"].between?(4140, 4201)]
    StepJob.queue_adapter = Adapter.new(@client, retry: 20, maxtries: 5)
    job = shown(StepJob.perform_later("ann"))
    assert_equal [20, 0, 5], [job["retry"], job["max-tries"], JSON.parse(job["body"]).dig("disqo", "maxtries")]
  end

  def test_an_outage_is_not_taken_for_a_queue_without_settings
    start("ORDERED")
    @client.stub(:call, ->(*) { raise Disqo::Unreachable }) { assert_empty @client.settings("q") }
    assert @client.settings("q").key?("ordered")
  end

  def test_active_job_sets_the_group
    start("ORDERED")
    jobs = [StepJob.perform_later("ann"), SqsJob.perform_later, SqsJob.set(message_group_id: :bob).perform_later,
            StepJob.perform_later]
    assert_equal(["ann", "7", "bob", nil], jobs.map { |job| shown(job)["group"] })
    assert_raises(ArgumentError) { StepJob.perform_later({ "id" => 1 }) }
    [{ wait: 60 }, { priority: 1 }].each do |options|
      assert_match(/ORDERED/, assert_raises(Disqo::Refused) { StepJob.set(options).perform_later }.message)
    end
  end

  def test_a_retry_keeps_the_group
    start("FAIR")
    StepJob.set(message_group_id: "bob").perform_later("ann")
    StepJob.block = ->(job, _) { raise StepJob::Again if job.executions == 1 }
    groups = []
    run_jobs(2) { |job| (groups << job.group) && Adapter.perform(job) }
    assert_equal %w[bob bob], groups
  end

  def test_retries_keep_the_order_in_a_cluster
    nodes = cluster
    start("ORDERED", at: nodes[0])
    steps = { "ann" => [], "bob" => [] }
    StepJob.block = lambda do |job, group, name, failures|
      steps[group] << "#{name}#{job.executions}"
      raise StepJob::Again if job.executions <= failures
    end
    nodes.each { |node| work(client(node.url), threads: 2) { |job| Adapter.perform(job) } }
    { a: 0, b: 2, c: 9, d: 0 }.each { |name, n| steps.each_key { |group| StepJob.perform_later(group, name, n) } }
    wait("the last jobs have run") { steps.values.all? { |list| list.include?("d1") } }
    assert_equal [%w[a1 b1 b2 b3 c1 c2 c3 d1]] * 2, steps.values
  end

  def test_a_retry_without_an_error_waits_at_the_end_of_its_ordered_group
    start("ORDERED")
    steps = {}
    StepJob.block = lambda do |job, group, name|
      steps[name] = Time.now
      (job.arguments = [group, "changed"]) && job.retry_job(wait: 1) if name == "a"
    end
    %w[a b].each { |name| StepJob.perform_later("ann", name) }
    work(@client) { |job| Adapter.perform(job) }
    wait("the retry has run") { steps.key?("changed") }
    assert_equal [%w[a b changed], true], [steps.keys, steps["changed"] - steps["a"] >= 1]
  end

  def test_active_job_lets_a_group_rest
    start("FAIR")
    StepJob.block = ->(*) { raise Disqo::Postpone.new(60, group: true) }
    2.times { StepJob.perform_later("ann") }
    run_jobs(1) { |job| Adapter.perform(job) }
    assert_nil @broker.call("GETJOB", "NOHANG", "FROM", "q")
  end

  private

  def start(*settings, at: broker)
    @broker = at
    @client = client(at.url)
    @client.call("QSET", "q", *settings)
    StepJob.queue_adapter = Adapter.new(@client)
  end

  def shown(job) = @broker.show(job.provider_job_id)
end

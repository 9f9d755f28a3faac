# frozen_string_literal: true

require_relative "helper"
require "active_job/queue_adapters/disqo_adapter"

# Replacing, finding and cancelling: with the client, and with Active Job.
class KeyTest < DisqoTest
  Adapter = ActiveJob::QueueAdapters::DisqoAdapter

  class PlainJob < ActiveJob::Base
    class Again < StandardError; end

    cattr_accessor :block
    self.logger = Logger.new(IO::NULL)
    queue_as :q
    retry_on Again, wait: 600

    def perform(*) = block.call(self)
  end

  class EditJob < PlainJob
    disqo_key(replace: true, max_delay: 1.minute) { arguments.first }
  end

  class MethodJob < PlainJob
    def disqo_key = 7
  end

  def setup
    super
    @broker = broker
    @client = client(@broker.url)
    PlainJob.queue_adapter = Adapter.new(@client)
  end

  def test_replace
    old = @client.add("q", "old", unique: "k", delay: 600)
    id = @client.add("q", "new", unique: "k", replace: true, delay: 9000, max_delay: 599.5)
    assert_equal [nil, "new", id], [@broker.show(old), @broker.show(id)["body"], @client.find("q", "k")]
    assert_operator @broker.show(id)["delay"], :<=, 600
    assert_equal id, @client.add("q", "third", unique: "k", replace: false, max_delay: nil)
  end

  def test_conflicts
    [{ replace: true }, { replace: true, unique: "" }, { unique: "k", max_delay: 5 }].each do |options|
      assert_raises(ArgumentError) { @client.add("q", "", **options) }
    end
    [{ unique_for: 5 }, { retry: 0 }].each do |options|
      error = assert_raises(Disqo::Refused) { @client.add("q", "", unique: "k", replace: true, **options) }
      assert_match(/REPLACE/, error.message)
    end
    [nil, "", "order-7"].each { |id| assert_raises(ArgumentError) { @client.cancel(id) } }
    assert_raises(ArgumentError) { @client.cancel_key("q", nil) }
    assert_raises(ArgumentError) { Adapter.new(@client, replace: true) }
    assert_raises(ArgumentError) { PlainJob.set(replace: true).perform_later }
    assert_raises(ArgumentError) { EditJob.perform_later({ "id" => 1 }) }
  end

  def test_a_replacement_is_repeated_only_if_that_is_allowed
    assert_raises(Disqo::Unanswered) { losing("ADDJOB").add("q", "", unique: "k", replace: true) }
    assert losing("ADDJOB").add("q", "", unique: "k", replace: true, repeat: true)
    PlainJob.queue_adapter = Adapter.new(losing("ADDJOB"))
    assert_raises(Disqo::Unanswered) { EditJob.perform_later("k") }
    PlainJob.queue_adapter = Adapter.new(losing("ADDJOB"), repeat: true)
    assert EditJob.perform_later("k")
    PlainJob.queue_adapter = Adapter.new(losing("ADDJOB"))
    assert MethodJob.perform_later
    PlainJob.queue_adapter = Adapter.new(losing("ADDJOB"))
    assert_match(/Unanswered/, perform { EditJob.perform_later("other") }.message)
  end

  def test_find_and_cancel_at_any_node
    nodes = cluster
    clients = nodes.map { |node| client(node.url) }
    ids = %w[queued delayed leased dead].to_h do |key|
      [key, clients[0].add(key, "", unique: key, replicate: 1, delay: key == "delayed" ? 600 : 0)]
    end
    clients[0].get("leased")
    clients[0].tell(clients[0].get("dead"), "BURY")
    ids.each do |key, id|
      assert_equal [id, nil], [clients[1].find(key, key), clients[1].find(key, "other")]
      assert key == "queued" ? clients[2].cancel(id) : clients[2].cancel_key(key, key)
      assert_nil clients[1].find(key, key)
      assert_equal [false, false], [clients[1].cancel(id), clients[0].cancel_key(key, key)]
    end
    id = clients[0].add("q", "", unique: "k", replicate: 1)
    nodes[0].stop("KILL")
    [[:find, "q", "k"], [:cancel_key, "q", "k"], [:cancel, id]].each do |call|
      assert_equal "INCOMPLETE", assert_raises(Disqo::Refused) { clients[1].public_send(*call) }.code
    end
  end

  def test_a_finished_job_keeps_its_result
    id = @client.add("q", "", unique: "k", keep: 600)
    run_jobs(1) { |job| job.result = "42" }
    assert_equal [nil, false, false], [@client.find("q", "k"), @client.cancel(id), @client.cancel_key("q", "k")]
    assert_equal "42", @client.wait(id).result
  end

  def test_cancelling_follows_a_replacement
    @client.add("q", "old", unique: "k")
    edits = ["new"]
    racing = proxy(@broker) do |words|
      @client.add("q", edits.pop, unique: "k", replace: true) if words.first == "DELJOB" && edits.any?
      nil
    end
    assert_equal [true, 0], [client(racing.url).cancel_key("q", "k"), @broker.jobs]
  end

  def test_a_lost_reply_is_not_taken_for_a_missing_job
    id = @client.add("q", "")
    assert losing("DELJOB").cancel(id)
    assert_raises(Disqo::Unanswered) { losing("DELJOB").cancel(id) }
  end

  def test_active_job_sets_the_key
    jobs = [EditJob.perform_later("a"), MethodJob.perform_later, MethodJob.set(disqo_key: :b).perform_later,
            EditJob.perform_later, PlainJob.perform_later]
    assert_equal(["a", "7", "b", nil, nil], jobs.map { |job| shown(job)["unique"] })
    assert_equal jobs[1].provider_job_id, MethodJob.perform_later.provider_job_id
    assert_operator shown(EditJob.set(wait: 1.day).perform_later("a"))["delay"], :<=, 60
    MethodJob.set(replace: true).perform_later
    assert_equal [nil, nil, 5], [shown(jobs[0]), shown(jobs[1]), @broker.jobs]
  end

  def test_a_retry_keeps_the_key_in_place_and_takes_none_to_a_new_job
    id = EditJob.perform_later("k").provider_job_id
    perform(&:retry_job)
    assert_equal id, @client.find("q", "k")
    newer = EditJob.set(queue: "next").perform_later("k").provider_job_id
    perform { |job| job.retry_job(queue: "next") }
    assert_equal [newer, 2, 2], [@client.find("next", "k"), @client.call("QLEN", "next"), @broker.jobs]
  end

  def test_a_replaced_job_is_not_retried
    EditJob.perform_later("k")
    [->(_) { raise PlainJob::Again }, ->(job) { job.retry_job(queue: "next") }].each do |ending|
      perform(&:retry_job)
      newer = nil
      perform { |job| (newer = EditJob.perform_later("k")) && ending.call(job) }
      assert_equal [newer.provider_job_id, 1], [@client.find("q", "k"), @broker.jobs]
    end
  end

  def test_a_job_reports_progress_and_is_cancelled
    id = MethodJob.perform_later.provider_job_id
    perform do |job|
      job.queue_adapter.progress("42%")
      wait("the progress is shown") { @client.progress(id) == "42%" }
      @client.cancel_key("q", 7)
      job.queue_adapter.progress("43%")
      wait("the job is told") { job.queue_adapter.lost? }
      job.retry_job(queue: "next")
    end
    assert_equal 0, @broker.jobs
    assert_includes @log.string, "it was cancelled"
    refute_includes @log.string, "ERROR"
  end

  private

  # A client whose connection breaks at the first command of this name.
  def losing(command)
    losses = [:close]
    client(proxy(@broker) { |words| losses.pop if words.first == command }.url)
  end

  def shown(job) = @broker.show(job.provider_job_id)

  # Runs one job, and returns its error.
  def perform(&block)
    PlainJob.block = block
    run_jobs(1) { |job| Adapter.perform(job) }.first
  end
end

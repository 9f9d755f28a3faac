# frozen_string_literal: true

require_relative "helper"

# What happens while a handler runs: its progress, its cancellation and its time limit.
class RunningTest < DisqoTest
  def setup
    super
    @broker = broker
    @client = client(@broker.url)
  end

  def test_progress
    id = @client.add("q", "")
    assert_nil @client.progress(id)
    texts = { "x#{'ä' * 300}" => "x#{'ä' * 255}", "é".encode("ISO-8859-1") => "é", "" => nil }
    errors = run_jobs(1) do |job|
      texts.each do |text, shown|
        job.progress(text)
        wait("the progress is shown") { @client.progress(id) == shown }
      end
    end
    assert_equal [[nil], nil], [errors, @client.progress(id)]
  end

  def test_progress_changes_once_a_second_and_is_repeated
    @client.add("q", "")
    job = @client.get("q")
    progress = Disqo.const_get(:Progress).new(job)
    sent = { 0 => "a", 0.5 => "b", 1 => "c", 9 => "c" }.map do |time, text|
      job.progress(text)
      Timing.stub(:now, time) { [progress.changed?, progress.options.last] }
    end
    assert_equal [[true, "a"], [false, "a"], [true, "c"], [false, "c"]], sent
  end

  def test_a_cancelled_job_is_no_error
    @client.add("q", "")
    errors = run_jobs(1) do |job|
      @client.cancel(job.id)
      wait("the lease is lost") { job.taken? }
      raise "the order is gone"
    end
    assert_equal [["the order is gone"], 0], [errors.map(&:message), @broker.jobs]
    refute_includes @log.string, "ERROR"
  end

  def test_a_handler_is_ended_at_its_time_limit
    id = @client.add("q", "", maxtries: 2)
    errors = run_jobs(2, time_limit: 0.1) { sleep }
    assert_equal [Disqo::TimedOut] * 2, errors.map(&:class)
    assert_equal ["dead", 2], @broker.show(id).values_at("state", "tries")
    assert_match(/\Athe handler exceeded its time limit of 0.1 s\n.*running_test/m, @broker.show(id)["reason"])
  end

  def test_a_job_fails_while_its_handler_hangs_on
    id = @client.add("q", "", backoff: [600, 600])
    lost = nil
    run_jobs(1, time_limit: 0.1) do |job|
      sleep
    rescue Disqo::TimedOut
      lost = wait("the failure is reported") { @broker.show(id)["tries"] == 1 } && job.lost?
    end
    assert_equal [true, 1, 1], [lost, *@broker.show(id).values_at("backing-off", "tries")]
  end

  def test_a_job_without_a_lease_has_the_limit_too
    @client.add("q", "", retry: 0, replicate: 1)
    assert_kind_of Disqo::TimedOut, run_jobs(1, time_limit: 0.1) { sleep }.first
  end

  def test_a_limit_that_ends_just_after_the_handler_hits_no_other
    @client.add("q", "")
    job = @client.get("q")
    watch = Disqo.const_get(:LeaseWatch).new.tap(&:close)
    Thread.handle_interrupt(Disqo::Stopped => :never) do
      limit = Disqo.const_get(:TimeLimit).new(0.01, job, watch) { nil }
      wait("the limit is over") { job.timed_out? }
      assert_nil limit.stop
      refute Thread.pending_interrupt?
    end
  end

  def test_a_handler_within_its_limit_succeeds
    id = @client.add("q", "")
    errors = run_jobs(1, time_limit: 600) do |job|
      job.progress(1)
      wait("the lease is renewed") { @client.progress(id) }
    end
    assert_equal [[nil], 0], [errors, @broker.jobs]
    [0, -1, "30"].each do |limit|
      assert_raises(ArgumentError) { Disqo::Worker.new(@client, queues: ["q"], time_limit: limit) { nil } }
    end
  end
end

# frozen_string_literal: true

require_relative "helper"

class LeaseTest < DisqoTest
  def setup
    super
    @broker = broker
    @client = client(@broker.url)
  end

  def test_a_job_is_kept_in_the_second_half_of_its_ttl
    with_short_lease do |lease|
      id = @client.add("q", "", ttl: 6 * lease, retry: lease)
      seen = nil
      run_jobs(1) do |job|
        wait("the TTL is nearly over") { @broker.show(id)["ttl"] <= 2 * lease }
        seen = [@broker.show(id)["state"], job.lost?]
      end
      @broker.call("DELJOB", id)
      assert_equal ["active", false], seen
    end
  end

  def test_a_lease_is_renewed_after_a_third_of_its_time_or_a_few_seconds
    watch = Disqo.const_get(:LeaseWatch).new.tap(&:close)
    { 9 => 3, 600 => 4 }.each do |seconds, pause|
      @client.add(seconds, "", retry: seconds)
      lease = Disqo.const_get(:Lease).new(@client, @client.get(seconds), watch).tap(&:stop)
      assert_equal pause, lease.send(:beat)
    end
  end

  # The handler is told although no WORKING was ever answered. It may have ended early, so its job is not done.
  def test_the_lease_is_renewed_after_an_outage
    down = true
    flaky = proxy(@broker) { |words| [:close, "OOM full"].sample if down && words.first == "WORKING" }
    id = @client.add("q", "", retry: 600)
    errors = run_jobs(1, through: client(flaky.url)) do |job|
      wait("the handler is told") { job.lost? }
      down = false
      wait("the lease is renewed") { !job.lost? }
    end
    assert_equal [[nil], 0], [errors, @broker.show(id)["tries"]]
  end

  def test_only_failed_deliveries_are_tries
    id = @client.add("q", "")
    @client.tell(@client.get("q"), "NACK")
    @client.get("q")
    @client.call("ENQUEUE", id)
    assert_equal [1, 1], [@client.get("q").tries, @broker.show(id)["additional-deliveries"]]
  end
end

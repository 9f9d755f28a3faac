# frozen_string_literal: true

require_relative "helper"
require "disqo/application"

# The round trips of an add.
class RoundTripTest < DisqoTest
  class EmptyJob < ActiveJob::Base
    self.logger = Logger.new(IO::NULL)
    queue_as :q
  end

  def setup
    super
    @broker = broker
    @errors = {} # by command
    @proxy = proxy(@broker) { |words| @errors[words.first] }
    @client = client(@proxy.url)
    @start = Timing.now
    EmptyJob.queue_adapter = ActiveJob::QueueAdapters::DisqoAdapter.new(@client)
  end

  def test_an_add_takes_one_round_trip
    assert_equal [%w[HELLO ADDJOB]], writes_at(0) { @client.add("q", "") }
    assert_equal [%w[ADDJOB]], writes_at(0.5) { @client.add("q", "") }
    assert_equal [%w[ADDJOB]], writes_at(4) { @client.add("q", "", unique: "key") }
    assert_equal [%w[ADDJOB ADDJOB]], writes_at(4.5) { @client.add_all("q", %w[a b]) }
  end

  def test_after_a_pause_an_add_without_a_key_checks_its_node
    at(0) { @client.add("q", "") }
    assert_equal [%w[PING], %w[ADDJOB]], writes_at(2) { @client.add("q", "") }
  end

  def test_a_delayed_add_takes_one_round_trip
    check_round_trips { @client.add("q", "", delay: 60) }
  end

  def test_a_job_of_active_job_takes_one_round_trip
    check_round_trips { EmptyJob.perform_later }
  end

  def test_a_change_of_the_settings_is_noticed
    assert_in_delta 86_400, ttl_at(0), 200
    @broker.call("QSET", "q", "TTL", 200_000)
    ttl_at(6)
    assert_in_delta 200_000, ttl_at(7), 200
  end

  def test_settings_that_are_a_minute_old_are_not_used
    ttl_at(0)
    @broker.call("QSET", "q", "TTL", 200_000)
    assert_in_delta 200_000, ttl_at(61), 200
  end

  def test_failed_refreshes_do_not_keep_old_settings
    ttl_at(0)
    @broker.call("QSET", "q", "TTL", 200_000)
    @errors["QGET"] = "TRYAGAIN later"
    [20, 40, 55].each { |seconds| assert_in_delta 86_400, ttl_at(seconds), 200 }
    @errors.clear
    assert_in_delta 200_000, ttl_at(61), 200
  end

  def test_a_user_without_qget_pays_no_round_trip_for_it
    @errors["QGET"] = "NOPERM not for you"
    ttl_at(0)
    writes = 10.step(130, 10).flat_map { |seconds| adds_at(seconds) { @client.add("q", "", delay: 1) } }
    assert_equal [13, 2], [writes.size, writes.flatten.count("QGET")]
  end

  def test_the_method_settings_is_at_most_five_seconds_old
    ttl_at(0)
    @broker.call("QSET", "q", "TTL", 600)
    assert_equal 600, at(6) { @client.settings("q")["ttl"] }
  end

  def test_an_add_with_errands_may_cross_the_stop_of_a_node
    endings = []
    through = client(proxy(@broker) { |words| endings.shift if words.first == "QGET" }.url)
    at(0) { through.add("q", "", delay: 1) }
    endings << :farewell
    at(6) { through.add("q", "", delay: 1) }
    assert_equal [[], 2], [endings, @broker.jobs]
  end

  def test_an_add_does_not_wait_for_that_of_another_thread
    arrived = Queue.new
    go_on = Queue.new
    through = client(proxy(@broker) { |words| (arrived << true) && go_on.pop if words.first == "ADDJOB" }.url)
    callers = Array.new(4) { Thread.new { through.add("q", "", timeout: Broker::LIMIT) } }
    wait("all adds are under way") { arrived.size == 4 }
    go_on.close
    assert_equal 4, callers.map(&:value).uniq.size
  end

  private

  def at(seconds, &block) = Timing.stub(:now, @start + seconds, &block)

  # Returns the names of the commands in each write of the block.
  def writes_at(seconds, &block)
    @proxy.writes.clear
    at(seconds, &block)
    @proxy.writes.map { |write| write.map(&:first) }
  end

  # The same without the check of an idle connection.
  def adds_at(seconds, &block) = writes_at(seconds, &block) - [%w[PING]]

  def ttl_at(seconds) = @broker.show(at(seconds) { @client.add("q", "", delay: 1) })["ttl"]

  def check_round_trips(&add)
    writes_at(0, &add)
    assert_equal [%w[ADDJOB]], writes_at(0.5, &add)
    assert_equal [%w[QGET ADDJOB]], adds_at(6, &add)
    17.step(150, 11) { |seconds| assert_equal [%w[HELLO QGET ADDJOB]], adds_at(seconds, &add) }
  end
end

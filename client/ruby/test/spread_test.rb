# frozen_string_literal: true

require_relative "helper"
require "disqo/application"

# The option spread, in the client and in the adapter.
class SpreadTest < DisqoTest
  CLIENTS = 60 # one of three nodes stays unused in fewer than one in a billion runs
  CENTURY = 100 * 365 * 86_400

  class AgainJob < ActiveJob::Base
    self.logger = Logger.new(IO::NULL)
    queue_as :q
    retry_on RuntimeError, wait: 600

    def perform = raise("again")
  end

  def test_first_commands_reach_all_nodes_or_all_configured_ones
    nodes = cluster
    assert_equal ids(nodes), nodes_of_new_clients("#{nodes[0].url}?spread=true")
    assert_equal ids(nodes[..1]), nodes_of_new_clients("#{nodes[0].url},#{nodes[1].url}?spread=true&discover=false")
  end

  def test_forked_children_draw_their_own_ranks
    nodes = cluster
    c = client("#{nodes[0].url}?spread=true")
    node_of(c)
    reader, writer = IO.pipe
    CLIENTS.times do
      Process.wait(fork do
        srand(1)
        writer.puts(node_of(c))
      ensure
        exit!
      end)
    end
    writer.close
    assert_equal ids(nodes), reader.read.split.uniq.sort
  end

  def test_a_client_returns_to_its_node_and_closes_the_connections_to_others
    nodes = cluster
    own = nodes[1].call("CLUSTER", "MYID")
    c = wait("a client prefers the node") do
      candidate = client("#{nodes[0].url}?spread=true")
      node_of(candidate) == own ? candidate : candidate.close && nil
    end
    wait("the first connection ends") { node_of(c) && nodes[0].call("CLIENT", "LIST").lines.one? }
    nodes[1].stop
    refute_equal own, node_of(c)
    nodes[1].start
    wait("it returns") { node_of(c) == own }
  end

  def test_jobs_of_the_adapter_stay_below_the_ttl_of_the_leader
    b = broker
    c = client("#{b.url}?spread=true")
    AgainJob.queue_adapter = ActiveJob::QueueAdapters::DisqoAdapter.new(c)
    waits = [{}, { wait: 400.days }, { wait_until: Time.utc(9999) }]
    ids = waits.map { |options| AgainJob.set(options).perform_later.provider_job_id }
    run_jobs(1, through: c) { |job| ActiveJob::QueueAdapters::DisqoAdapter.perform(job) }
    ids.each { |id| assert_in_delta CENTURY, b.show(id)["ttl"], 86_400 }
  end

  def test_the_ttl_of_a_queue_still_counts
    b = broker
    [600, (2**32) - 1].each do |ttl|
      b.call("QSET", "q", "TTL", ttl)
      AgainJob.queue_adapter = ActiveJob::QueueAdapters::DisqoAdapter.new(Disqo::Client.new(b.url, spread: true))
      assert_in_delta ttl, b.show(AgainJob.perform_later.provider_job_id)["ttl"], Broker::LIMIT
    end
  end

  def test_bad_values
    assert_raises(ArgumentError) { Disqo::Client.new("127.0.0.1?spread=yes") }
    assert_raises(ArgumentError) { Disqo::Client.new("127.0.0.1", spread: "false") }
    refute_predicate Disqo::Client.new("127.0.0.1?spread=", spread: ""), :spread?
  end

  private

  # However slow the machine is, the call waits for the first answer of its best node.
  def node_of(client)
    with_constant(Disqo.const_get(:Nodes), :FIRST_PROBE_WAIT, Broker::LIMIT) { client.call("CLUSTER", "MYID") }
  end

  def ids(nodes) = nodes.map { |node| node.call("CLUSTER", "MYID") }.sort

  def nodes_of_new_clients(url) = Array.new(CLIENTS) { node_of(client(url)) }.uniq.sort
end

# frozen_string_literal: true

require_relative "helper"

class ClientTest < DisqoTest
  def test_options_are_those_of_addjob
    b = broker
    id = client(b.url).add("q", "täxt", delay: 100, retry: 7.5, ttl: 1000, priority: 3, maxtries: 4, backoff: [2, 60],
                                        async: true, maxlen: nil)
    job = b.show(id)
    assert_equal [100, 8, 3, 4, 2, "täxt"],
                 job.values_at("delay", "retry", "priority", "max-tries", "backoff-base", "body")
    assert_in_delta 1000, job["ttl"], 60
  end

  def test_a_batch_says_which_jobs_were_refused
    c = client(broker.url)
    error = assert_raises(Disqo::Refused) { c.add_all("q", %w[a b c], maxlen: 2) }
    assert_equal "MAXLEN", error.code
    assert_equal([true, true, false], error.ids.map { |id| !id.nil? })
    assert_equal 2, c.call("QLEN", "q")
  end

  def test_a_key_adds_one_job
    c = client(broker.url)
    id = c.add("q", "a", unique: "order 1", unique_for: 60)
    assert_equal id, c.add("q", "b", unique: "order 1")
    c.call("ACKJOB", id)
    assert_equal id, c.add("q", "c", unique: "order 1"), "the key stays taken for a minute"
    refute_equal id, c.add("q", "c", unique: "order 2")
    assert_raises(ArgumentError) { c.add("q", "c", unique_for: 60) }
    assert_raises(ArgumentError) { c.add_all("q", %w[a b], unique: "order 3") }
  end

  def test_a_misspelt_option_is_refused
    c = client(broker.url)
    assert_match(/did you mean 'RETRY'/, assert_raises(Disqo::Refused) { c.add("q", "", retyr: 1) }.message)
  end

  # The connections of the stopped node are idle, so ADDJOB must not be sent on them.
  def test_adding_goes_on_after_a_restart
    b = broker
    c = client(b.url)
    c.add("q", "a")
    b.stop("KILL")
    assert_raises(Disqo::Unreachable) { c.add("q", "b") }
    b.start
    c.add("q", "c")
    assert_equal 2, b.jobs
  end

  def test_a_node_that_joins_later_is_used
    old, later = Array.new(2) { broker("joins-later") }
    c = client(old.url)
    c.add("q", "a")
    join(old, later)
    Timing.stub(:now, Timing.now + 10) { c.add("q", "b", replicate: 1) }
    old.stop("KILL")
    assert later.show(c.add("q", "c", replicate: 1, repeat: true))
  end

  # A node that the user gave stays in the list, although HELLO does not name it.
  def test_a_forgotten_node_is_not_used
    first, forgotten, given = Array.new(3) { broker("forgotten") }
    join(first, forgotten)
    c = client("#{first.url},#{given.url}")
    c.add("q", "a", replicate: 1)
    first.call("CLUSTER", "FORGET", forgotten.call("HELLO")[1])
    Timing.stub(:now, Timing.now + 10) { c.add("q", "b", replicate: 1) }
    first.stop("KILL")
    assert given.show(c.add("q", "c", replicate: 1, repeat: true))
    given.stop("KILL")
    assert_raises(Disqo::Error) { c.add("q", "d", replicate: 1, repeat: true) }
  end

  # The client asks the node without a copy first.
  def test_a_failure_is_told_to_a_node_that_has_the_job
    nodes = cluster
    id = client(nodes[0].url).add("q", "", replicate: 2)
    other, holder = nodes.drop(1).sort_by { |node| node.show(id) ? 1 : 0 }
    c = client([nodes[0], other, holder].map(&:url).join(","))
    job = c.get("q")
    nodes[0].stop("KILL")
    assert_equal 1, c.tell(job, "BURY", "REASON", "why")
    assert_equal %w[dead why], holder.show(id).values_at("state", "reason")
  end

  def test_a_delay_does_not_shorten_the_life_of_a_job
    b = broker
    assert_operator b.show(client(b.url).add("q", "", delay: 200_000))["ttl"], :>, 280_000
  end

  # The node that comes back is the one whose pause ends last.
  def test_a_client_comes_back_after_a_long_outage
    gone, b = Array.new(2) { broker }
    c = client("#{gone.url},#{b.url}")
    c.add("q", "a")
    [gone, b].each { |node| node.stop("KILL") }
    ahead = 0
    Timing.stub(:now, -> { Process.clock_gettime(Process::CLOCK_MONOTONIC) + ahead }) do
      300.times { (ahead += 60) && assert_raises(Disqo::Unreachable) { c.add("q", "b") } }
      [[b, gone], [gone, b]].each do |back, other|
        other.stop("KILL")
        back.start
        ahead += 0.05 # the pause after a refused connection
        assert_predicate Process.wait2(fork { exit!(c.add("q", "child").start_with?("D-")) }).last, :success?
        assert back.show(c.add("q", "c"))
      end
    end
  end

  def test_repeat_allows_duplicates
    b = broker
    failing = proxy(b) { |words| :close if words.first == "ADDJOB" }
    assert b.show(client("#{failing.url},#{b.url}").add("q", "", repeat: true))
  end

  def test_a_discovered_address_needs_a_valid_certificate_for_a_known_name
    addresses = Disqo.const_get(:Addresses).new("disqos://broker.test", {}, 7711)
    check = addresses.discovered("id", "node.test", 7711).options.dig(:ssl_params, :verify_callback)
    store = Struct.new(:error_depth, :current_cert)
    { "broker.test" => true, "node.test" => true, "other.test" => false }.each do |name, accepted|
      certificate = OpenSSL::X509::Certificate.new.tap { _1.subject = OpenSSL::X509::Name.parse("CN=#{name}") }
      assert_equal [accepted, false], [true, false].map { |valid| check.call(valid, store.new(0, certificate)) }, name
    end
  end

  def test_a_lost_reply_is_not_reported_as_not_executed
    gone = broker.tap(&:stop)
    c = client("disqo://127.0.0.1:#{port_that_loses_replies(broker)},#{gone.url}")
    assert_raises(Disqo::Unanswered) { c.add("q", "", repeat: true) }
  end

  def test_wrong_arguments
    client = client(broker.url)
    assert_raises(ArgumentError) { client.add(nil, "x") }
    assert_raises(ArgumentError) { client.add("q", { to: "ann" }) }
    assert_raises(ArgumentError) { Disqo::Worker.new(client, queues: [nil]) { |job| job } }
  end

  def test_empty_settings_are_not_set
    b = broker
    [nil, ""].each do |url|
      assert_includes ENV.stub(:fetch, b.url) { Disqo::Client.new(url) }.inspect, ":#{b.port}"
      assert_includes ENV.stub(:fetch, "") { Disqo::Client.new(url) }.inspect, "127.0.0.1:7711"
    end
    c = Disqo::Client.new("disqo://:@127.0.0.1:#{b.port}?discover=,,", password: "", username: "", id: "", driver: nil)
    @ends << -> { c.close }
    2.times { c.add("q", "", unique: "", group: "", delay: "", retry: "") }
    assert_equal 2, b.jobs
  end

  def test_a_user_without_a_password_does_not_run_as_default
    at = "127.0.0.1:#{broker.port}"
    [["ann:@#{at}", {}], ["ann@#{at}", {}], ["ann@#{at}", { password: "" }], [at, { username: "ann" }],
     [at, { username: "ann", password: "" }]].each do |url, options|
      assert_raises(Disqo::Refused, url) { Disqo::Client.new(url, **options).add("q", "") }
    end
  end

  def test_the_login_in_a_url_is_used
    b = broker
    b.call("CONFIG", "SET", "requirepass", "p@ss")
    ["", "default"].each { |user| assert client("disqo://#{user}:p%40ss@127.0.0.1:#{b.port}").add("q", "") }
  end

  def test_show_finds_a_job_at_another_node
    nodes = cluster
    id = client(nodes[0].url).add("q", "far", replicate: 1)
    c = client("#{nodes[1].url}?discover=false")
    assert_equal "far", c.show(id)["body"]
    c.call("ACKJOB", id)
    wait("the job is gone") { c.show(id).nil? }
  end

  def test_a_dropped_client_closes_its_connections
    b = broker
    Thread.new { 50.times { Disqo::Client.new(b.url).add("q", "") } }.join
    wait("they are collected") { GC.start || b.call("CLIENT", "LIST").lines.size < 10 }
  end

  def test_bad_addresses
    ["disqo://", " , "].each { |url| assert_raises(ArgumentError, URI::Error, url) { Disqo::Client.new(url) } }
    assert_raises(ArgumentError) { Disqo::Client.new("127.0.0.1?discover=never") }
    refute_includes Disqo::Client.new("disqo://me:secret@127.0.0.1").inspect, "secret"
  end

  private

  # Starts a proxy that closes the connection instead of passing on the reply to ADDJOB.
  def port_that_loses_replies(broker)
    server = TCPServer.new("127.0.0.1", 0)
    thread = Thread.new { loop { pass_on(server.accept, TCPSocket.new("127.0.0.1", broker.port)) } }
    @ends << -> { thread.kill.join && server.close }
    server.addr[1]
  end

  def pass_on(client, broker)
    loop do
      request = client.readpartial(65_536)
      broker.write(request)
      reply = broker.readpartial(65_536)
      break if request.include?("ADDJOB")

      client.write(reply)
    end
  ensure
    [client, broker].each(&:close)
  end
end

# frozen_string_literal: true

require_relative "helper"

# Workers name their connections.
class NameTest < DisqoTest
  def setup
    super
    @broker = broker
  end

  def names = @broker.call("CLIENT", "LIST").scan(/ name=(\S+)/).flatten.uniq

  def test_the_name_is_valid_and_survives_a_reconnect
    program = $PROGRAM_NAME
    @ends << -> { $PROGRAM_NAME = program }
    $PROGRAM_NAME = "/srv/bü shop"
    work(client(@broker.url), threads: 1) { nil }
    2.times do
      assert_equal ["#{Socket.gethostname}:#{Process.pid}:b___shop"], wait("a name") { names.then { _1 if _1.any? } }
      @broker.call("CLIENT", "KILL", "TYPE", "normal")
    end
  end

  def test_all_connections_of_a_worker_have_one_name
    program = $PROGRAM_NAME
    @ends << -> { $PROGRAM_NAME = program }
    worker = client(@broker.url)
    worker.add("q", "x")
    assert_empty names, "a producer needs none"
    job = worker.get("q", held: true)
    $PROGRAM_NAME = "busy"
    worker.tell(job, "NACK")
    assert_match(/:#{Process.pid}:/, @broker.call("CLIENT", "LIST").lines.grep(/cmd=nack/).first)
    assert_equal 1, names.size
  end

  def test_the_users_name_stays
    named = Disqo::Client.new(@broker.url, id: "mailer")
    @ends << -> { named.close }
    named.get("q", timeout: 0.001)
    assert_equal ["mailer"], names
  end

  def test_a_worker_needs_no_name
    refusing = client(proxy(@broker) { |words| "NOPERM not for you" if words.first == "CLIENT" }.url)
    refusing.add("q", "x")
    assert_equal [nil], run_jobs(1, through: refusing) { nil }
  end
end

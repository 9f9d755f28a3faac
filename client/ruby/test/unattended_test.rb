# frozen_string_literal: true

require "weakref"
require_relative "helper"

# A worker that nobody watches: handlers that ignore their cancellation, stops, logs, memory and freezes.
class UnattendedTest < DisqoTest
  Handlers = Disqo.const_get(:Handlers)
  ODD_NAME = "größe %s %d {x} \"\nERROR forged\e[31m\u0085\xFF"
  ODD_NAME_LOGGED = 'größe %s %d {x} "\nERROR forged\e[31m\u0085\xFF'

  def setup
    super
    @broker = broker
    @client = client(@broker.url)
    @started = Queue.new
    @gate = Queue.new
  end

  def teardown
    @gate.close
    super
  end

  def test_a_job_never_has_two_handlers
    id = @client.add("q", "", maxtries: 2)
    nacks = []
    watched = proxy(@broker) { |words| (nacks << words.drop(2) if words.first == "NACK") && nil }
    work(client(watched.url), threads: 2, time_limit: 0.1) { |job| job.tries.zero? ? hang(job) : nil }
    wait("the job has gone back twice") { nacks.size > 2 }
    assert_equal [%w[DELAY 1 FREE], 1, 1], [nacks[1], @started.size, @log.string.scan("came again").size]
    assert_match(/\Athe handler exceeded/, @broker.show(id)["reason"])
    @gate.close
    wait("the job runs again") { @broker.jobs.zero? }
  end

  def test_a_quick_retry_runs_at_once
    @client.add_all("q", Array.new(20, ""))
    work(@client, threads: 4) { |job| raise "once" if job.tries.zero? }
    wait("all jobs are done") { @broker.jobs.zero? }
    refute_includes @log.string, "came again"
  end

  def test_stuck_handlers_are_reported_and_hold_up_no_stop
    id = @client.add("q", "", maxtries: 1)
    with_constant(Handlers, :STUCK_AFTER, 0.1) do
      stop = work(@client, threads: 1, time_limit: 0.1, stop_time: 600) { |job| hang(job) }
      line = "1 of 1 handlers are stuck after their time limit: job #{id} of queue q. This worker cannot work any more"
      wait("it is reported") { @log.string.include?(line) }
      with_clock(:now, 60) { wait("it is reported again") { @log.string.scan(line).size == 2 } }
      assert Thread.new(&stop).join(Broker::LIMIT)
    end
    @gate.close
    wait("its end is reported") { @log.string.include?("has ended after all") }
  end

  def test_isolation_ignores_handlers_that_are_past_their_time_limit
    ids = %w[first second].map { |queue| @client.add(queue, "", maxtries: 1) }
    %w[first second].each { |queue| @broker.call("GETJOB", "HELD", "FROM", queue) } # a crash makes each a suspect
    @broker.call("PAUSE", "second", "out")
    work(@client, queues: %w[first second], threads: 2, time_limit: 0.1, held: true) { |job| hang(job) }
    wait("the first suspect has failed") { @broker.show(ids.first)["state"] == "dead" }
    @broker.call("PAUSE", "second", "none")
    wait("the second suspect runs") { @started.size == 2 }
    assert_equal [1, 1], Array.new(2) { @started.pop.crashes }
  end

  def test_a_stop_gives_back_the_job_of_a_handler_that_ignores_it
    id = @client.add("q", "", maxtries: 1)
    stop = impatient_worker(@client) { |job| hang(job) }
    job = @started.pop
    stop.call
    assert_equal [["queued", 0], true], [@broker.show(id).values_at("state", "tries"), job.lost?]
    assert_includes @log.string, "waits up to 0 s for 1 running job: job #{id} of queue q\n"
  end

  def test_a_stop_gives_back_the_job_that_waits_for_a_hook
    @client.add_all("q", Array.new(50, ""))
    fetched = ->(job) { @client.instance_variable_get(:@last).then { |last| last && !last.equal?(job) } }
    @client.define_singleton_method(:exchange) { |*all, **more| super(*all, **more).tap { @last = _1.last.first } }
    stop = impatient_worker(@client, done: ->(job, *) { hang(job) if fetched.call(job) }) { nil }
    @started.pop
    stop.call
    assert_equal @broker.jobs, @broker.call("QLEN", "q")
  end

  def test_a_stop_ends_while_the_broker_is_silent
    @client.add("q", "")
    silent = proxy(@broker) { |words| :drop if words.first == "NACK" }
    stop = impatient_worker(client(silent.url)) { |job| hang(job) }
    @started.pop
    with_constant(Disqo.const_get(:Stop), :GIVE_BACK_TIME, 0.1, &stop)
    assert_includes @log.string, "so it comes again when its lease ends"
  end

  def test_only_a_later_sigint_ends_the_wait
    hurried = [["TERM", 1], ["INT", 0.01], ["INT", 1]].map do |name, time|
      stop = Disqo.const_get(:Stop).new(nil, nil, stop_time: 1, last_wait: 1)
      Timing.stub(:now, 0) { stop.signal("TERM") }
      Timing.stub(:now, time) { stop.signal(name) }
      stop.instance_variable_get(:@hurried_at).finite?
    end
    assert_equal [false, false, true], hurried
  end

  def test_an_idle_worker_keeps_no_failed_or_postponed_job
    @client.add_all("q", Array.new(20) { |i| i.to_s * 1000 }, maxtries: 1)
    objects = []
    ended = Queue.new
    work(@client, threads: 2, time_limit: 600, done: ->(*) { ended << true }) do |job|
      error = job.body.start_with?("1") ? Disqo::Postpone.new(600) : RuntimeError.new
      objects.concat([job, job.body, error].map { |object| WeakRef.new(object) })
      raise error
    end
    20.times { ended.pop }
    # Ruby's collector is conservative, so a stale word on a thread's stack may keep its last job.
    wait("they are freed") { GC.start || objects.count(&:weakref_alive?) <= 6 }
  end

  def test_names_stay_text_in_the_log
    @client.add(ODD_NAME, "", maxtries: 1)
    run_jobs(1, queues: [ODD_NAME]) { raise "é\e[0m".b }
    assert_includes @log.string, "of queue #{ODD_NAME_LOGGED} failed, try 1: RuntimeError: é\\e[0m"
    assert_equal 1, @log.string.lines.size
  end

  def test_a_broken_logger_neither_hides_a_line_nor_ends_the_worker
    @client.add_all("q", %w[a b], maxtries: 1)
    assert_output("", /failed, try 1.*the logger failed/) { run_jobs(2, logger: Object.new) { raise "no" } }
  end

  def test_a_connection_is_not_used_after_a_freeze
    %i[now wall].product(%i[close drop]) do |clock, forgetting|
      known = []
      forgotten = []
      late = []
      gateway = proxy(@broker) do |words|
        known << Thread.current
        (late << words) && forgetting if forgotten.include?(Thread.current)
      end
      producer = client(gateway.url)
      producer.add("q", "")
      forgotten.concat(known)
      with_clock(clock, 31) { producer.add("q", "") }
      assert_empty late
    end
    assert_equal 8, @broker.jobs
  end

  private

  # A handler that ignores every interrupt until the gate is closed.
  def hang(job)
    Thread.handle_interrupt(Object => :never) do
      @started << job
      @gate.pop
    end
  end

  def impatient_worker(client, **options, &block)
    with_constant(Disqo::Worker, :LAST_WAIT, 0.1) { work(client, threads: 1, stop_time: 0, **options, &block) }
  end

  def with_clock(name, ahead, &block)
    clock = name == :now ? Process::CLOCK_MONOTONIC : Process::CLOCK_REALTIME
    Timing.stub(name, -> { Process.clock_gettime(clock) + ahead }, &block)
  end
end

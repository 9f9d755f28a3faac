# frozen_string_literal: true

$LOAD_PATH.unshift(File.expand_path("../../../ruby/lib", __dir__))
require "disqo"
require "json"

# What the drivers for Ruby and Rails share: the settings, the producer's loop, and the actions of jobs.
module Fleet
  SETTINGS = JSON.parse(ENV.fetch("FLEET"), symbolize_names: true).freeze
  JOB_OPTIONS = SETTINGS.slice(:retry, :maxtries).reject { |_, value| value.zero? }.freeze
  QUEUE = SETTINGS[:queues].first

  module_function

  # @rbs (?String, **untyped) -> Disqo::Client
  def client(query = "", **options)
    tls = !SETTINGS[:ca].empty?
    options[:ssl_params] = { ca_file: SETTINGS[:ca] } if tls
    options[:username] = SETTINGS[:user]
    options[:password] = SETTINGS[:password] unless SETTINGS[:password].empty?
    Disqo::Client.new("#{tls ? 'disqos' : 'disqo'}://#{SETTINGS[:nodes].join(',')}#{query}", **options)
  end

  # Yields each request, and prints how it went.
  # @rbs () { (Hash[String, untyped]) -> untyped } -> void
  def produce
    $stdout.sync = true
    $stdin.each_line do |line|
      request = JSON.parse(line)
      result = yield request
      puts request.key?("call") ? "ok #{JSON.generate(result)}" : "ok"
    rescue Disqo::Error => e
      uncertain = e.is_a?(Disqo::Refused) ? e.uncertain? : e.is_a?(Disqo::Unanswered)
      puts "#{uncertain ? 'unanswered' : 'error'} #{e.message.tr("\n", ' ')}"
    end
  end

  # Runs the block in several threads. When all have ended, it raises the first error.
  # @rbs (Integer) { () -> void } -> void
  def at_once(callers, &call)
    threads = Array.new(callers) do
      Thread.new do
        call.call
      rescue Disqo::Error => e
        e
      end
    end
    failure = threads.map(&:value).grep(Disqo::Error).first
    raise failure if failure
  end

  # Runs a job. The block runs the actions that differ between the drivers.
  # @rbs (String) { (String, String) -> void } -> void
  def perform(body)
    action, name = body.split
    note("start", name)
    case action
    when "ok" then nil
    when "sleep" then sleep(0.02)
    when "hold" then gate(name)
    when "holdfail" then fail_at_gate(name, RuntimeError)
    when "fail" then raise "as told"
    when "kill" then kill_at_gate(name)
    else yield action, name
    end
    note("done", name)
  end

  # @rbs (String, String) -> void
  def note(event, name) = File.write("notes", "#{event} #{name}\n", mode: "a")

  # @rbs (String) -> void
  def gate(name)
    sleep(0.02) until File.exist?("open-#{name}")
  rescue Disqo::Stopped
    retry
  end

  # @rbs (String, untyped) -> void
  def report_progress(name, reporter)
    reporter.progress("1%")
    gate("#{name}-more")
    reporter.progress("€" * 200)
    gate(name)
  end

  # @rbs (String, Class) -> void
  def fail_at_gate(name, error)
    gate(name)
    note("fail", name)
    raise error, "as told"
  end

  # @rbs (String) -> void
  def kill_at_gate(name)
    gate(name)
    Process.kill("KILL", 0)
  end

  # One child runs the block, and exits through the worker's frames. Another one must die of SIGTERM.
  # @rbs () { () -> void } -> void
  def fork_children
    unless fork
      yield
      exit
    end
    reader, writer = IO.pipe
    sleeper = fork do
      writer.puts
      sleep
    end
    reader.gets
    Process.kill("TERM", sleeper)
    Process.waitall
  end
end

# frozen_string_literal: true

# Measures Active Job on Disqo or on Sidekiq, and prints the jobs per second.
#
#     ruby active_job.rb disqo|redis HOST:PORT add|work COUNT
#
# Both get their defaults, and a worker has ten threads. All logs go to the null device.

require "active_job"
require "securerandom"
require "timeout"

TIME_LIMIT = 300 # seconds
THREADS = 10
FILLERS = 32 # threads that add a worker's backlog, so that a network's delay does not make that slow
QUEUE = "bench-#{SecureRandom.hex}".freeze

# Measures the time from the first job to the last one, and then stops the worker.
class EmptyJob < ActiveJob::Base
  LOCK = Mutex.new

  queue_as QUEUE

  class << self
    attr_accessor :left, :began, :ended

    # @rbs () -> void
    def count
      self.began ||= now
      self.left -= 1
      return unless left.zero?

      self.ended = now
      Process.kill("TERM", Process.pid)
    end

    # @rbs () -> Float
    def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)
  end

  # @rbs () -> void
  def perform = LOCK.synchronize { EmptyJob.count }
end

# Disqo's adapter and worker.
module OnDisqo
  module_function

  # @rbs (String) -> void
  def connect(address)
    $LOAD_PATH.unshift(File.expand_path("../../../client/ruby/lib", __dir__))
    ENV["DISQO_URL"] = "disqo://#{address}"
    require "disqo"
    ActiveJob::Base.queue_adapter = :disqo
  end

  # @rbs (String) -> void
  def work(file)
    require "disqo/command"
    Disqo::Command.new(["--require", file, "--queue", QUEUE, "--threads", THREADS.to_s]).run
  end

  # @rbs () -> void
  def clear = EmptyJob.queue_adapter.client.call("QPURGE", QUEUE, "BCAST")
end

# Sidekiq's adapter and worker.
module OnSidekiq
  module_function

  # @rbs (String) -> void
  def connect(address)
    ENV["REDIS_URL"] = "redis://#{address}"
    require "sidekiq"
    Redis.silence_deprecations = true
    ActiveJob::Base.queue_adapter = :sidekiq
  end

  # @rbs (String) -> void
  def work(file)
    require "sidekiq/cli"
    Sidekiq::CLI.instance.parse(["--require", file, "--queue", QUEUE, "--concurrency", THREADS.to_s])
    Sidekiq::CLI.instance.run
  rescue SystemExit
    nil # that is how it stops
  end

  # @rbs () -> void
  def clear = Sidekiq.redis { |redis| redis.del("queue:#{QUEUE}") }
end

# Enqueues jobs one by one, and returns how many per second.
# @rbs (Integer) -> Float
def add(count)
  began = EmptyJob.now
  count.times { EmptyJob.perform_later }
  count / (EmptyJob.now - began)
end

# Enqueues a backlog.
# @rbs (Integer) -> void
def fill(count)
  ENV["RAILS_MAX_THREADS"] = FILLERS.to_s # the size of the pool of Sidekiq
  EmptyJob.perform_later # the backend sets itself up in one thread
  shares = (1...count).group_by { |n| n % FILLERS }.values
  shares.map { |share| Thread.new { share.each { EmptyJob.perform_later } } }.each(&:join)
end

# Lets a worker run a backlog, and returns how many jobs per second.
# @rbs (Module, Integer) -> Float
def work(backend, count)
  producer = fork { fill(count) } # Sidekiq sizes its pool at the first use
  abort "the jobs were not added" unless Process.wait2(producer).last.success?
  EmptyJob.left = count
  file = File.expand_path(__FILE__)
  $LOADED_FEATURES << file # a worker requires the file that has the jobs
  backend.work(file)
  abort "the worker has ended early" unless EmptyJob.ended
  (count - 1) / (EmptyJob.ended - EmptyJob.began)
end

name, address, mode, count = ARGV
backend = { "disqo" => OnDisqo, "redis" => OnSidekiq }[name]
count = count.to_i
valid = backend && %w[add work].include?(mode) && count > 1
abort "usage: ruby active_job.rb disqo|redis HOST:PORT add|work COUNT, with a COUNT of at least 2" unless valid

result = $stdout.dup
$stdout.reopen(IO::NULL)
ActiveJob::Base.logger = Logger.new(nil)
backend.connect(address)
begin
  result.puts Timeout.timeout(TIME_LIMIT) { mode == "add" ? add(count) : work(backend, count) }.round
ensure
  backend.clear
end

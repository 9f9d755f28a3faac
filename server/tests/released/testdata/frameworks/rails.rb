# frozen_string_literal: true

# An application with Active Job. Arguments: the broker's address, a step, and queues.
#
# The step "add" adds every kind of job to each queue. "begin" runs one delivery of each of those jobs, and "finish"
# works until no job is left. Each line of the output is a queue, a job's name, and what happened to it.

require "disqo"
require "active_job/queue_adapters/disqo_adapter"

address, step, *queues = ARGV
client = Disqo::Client.new(address)
ActiveJob::Base.queue_adapter = ActiveJob::QueueAdapters::DisqoAdapter.new(client)
ActiveJob::Base.logger = Logger.new(nil)

# Does what its name says.
class Task < ActiveJob::Base
  retry_on(IOError, wait: 0, attempts: 3) { |job| job.note("gave-up") }
  retry_on KeyError, wait: 0, attempts: 12
  discard_on(RangeError) { |job| job.note("discarded") }
  message_group { arguments.first }

  def note(text) = puts("#{queue_name} #{arguments.first} #{text}")

  def perform(name, stage = "")
    note("#{stage}#{executions}")
    case name
    when "failure" then raise "unhandled"
    when "discard" then raise RangeError
    when "exhausted" then raise IOError
    when "retry" then fail_in_two_ways
    when "release" then release if stage.empty?
    when "chain" then Task.set(queue: queue_name).perform_later(name, "next") if stage.empty?
    end
  end

  # Each kind of error has its own attempts, and together they are more than the limit for lost workers.
  def fail_in_two_ways
    raise KeyError if executions <= 10
    raise IOError if executions <= 12
  end

  def release
    arguments << "changed"
    retry_job(wait: 1)
  end
end

names = %w[success failure discard exhausted retry release chain]
if step == "add"
  queues.each do |queue|
    names.each { |name| Task.set(queue: queue).perform_later(name) }
    Task.queue_adapter.enqueue_all(%w[a b].map { |n| Task.new("batch", n).tap { |job| job.queue_name = queue } })
  end
else
  left = step == "begin" ? names.size * queues.size : Float::INFINITY
  worker = nil
  done = lambda do |*|
    open = client.call(*%w[JSCAN BUSYLOOP STATE queued STATE active STATE delayed CLUSTER])[1]
    worker.stop if (left -= 1).zero? || open.empty?
  end
  worker = Disqo::Worker.new(client, queues: queues, threads: 1, round_robin: true, done: done) do |job|
    ActiveJob::QueueAdapters::DisqoAdapter.perform(job)
  end
  worker.run
end

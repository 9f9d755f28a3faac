# frozen_string_literal: true

# Moves Sidekiq's waiting, scheduled and retrying jobs from Redis to Disqo. sidekiq.md has the steps.
# Stop all Sidekiq processes first. Then run this in the release that uses Disqo:
#
#     bin/rails runner move_sidekiq_jobs.rb
#
# A job is deleted from Redis only when Disqo has it, so you can run the script again after an error.

require "sidekiq/api"

# Returns the Active Job for one of Sidekiq's entries. A native job keeps its class name and arguments.
def active_job_for(entry)
  return ActiveJob::Base.deserialize(entry.args.first) if entry["wrapped"]

  job_class = entry.klass.constantize
  raise "it is not an Active Job class" unless job_class < ActiveJob::Base

  job_class.new(*entry.args)
end

# Returns whether the job was moved. A job without a due time is queued at once.
def move(entry, due = nil)
  job = active_job_for(entry)
  adapter = job.queue_adapter
  raise "its adapter is #{adapter.class}" unless adapter.is_a?(ActiveJob::QueueAdapters::DisqoAdapter)

  # Active Job has not loaded the arguments yet, so different jobs could get the same key and be dropped.
  job.define_singleton_method(:disqo_key) { nil }
  adapter.enqueue_at(job, due&.to_f)
  entry.delete
  true
rescue StandardError => e
  warn "#{entry.display_class} #{entry.jid} stays in Redis: #{e.message}"
  false
end

# Sidekiq lists the newest job of a queue first.
waiting = Sidekiq::Queue.all.flat_map { |queue| queue.to_a.reverse }
later = Sidekiq::ScheduledSet.new.to_a + Sidekiq::RetrySet.new.to_a

results = waiting.map { |entry| move(entry) } + later.sort_by(&:at).map { |entry| move(entry, entry.at) }
puts "#{results.count(true)} moved, #{results.count(false)} left in Redis"
exit results.all?

# frozen_string_literal: true

require "active_job"
require "concurrent/map"
require "json"
require "disqo/client"
require "disqo/priority"

module ActiveJob
  module QueueAdapters
    # Active Job with Disqo:
    #
    #   config.active_job.queue_adapter = :disqo
    #
    # The nodes are in DISQO_URL. For other settings, give a client, and options of ADDJOB for all jobs:
    #
    #   config.active_job.queue_adapter = ActiveJob::QueueAdapters::DisqoAdapter.new(Disqo::Client.new(url), retry: 20)
    #
    # Rails 7.2 and later expect the methods of AbstractAdapter.
    class DisqoAdapter < (defined?(AbstractAdapter) ? AbstractAdapter : Object)
      RETRY = 60 # seconds until another worker gets the job of one that was killed
      MAXTRIES = 10 # deliveries after which a job that kills its worker or its thread is dead
      KEPT = 30 * 24 * 3600 # seconds for which even the job with the longest delay exists after it is due
      TTL_MAX = Disqo::Timing::TTL_MAX
      BATCH = 1000 # jobs in one round trip
      REQUEUE_PAUSE = 5 # seconds that a job waits at least, if its retry could not be added

      # A job that runs in this process. If it has failed to add its own retry, postpone is the delay of that.
      Run = Struct.new(:job, :postpone)
      RUNS = Concurrent::Map.new # by thread
      private_constant :BATCH, :REQUEUE_PAUSE, :Run, :RUNS

      # Does a job that a Disqo::Worker has got. Active Job decides about retries. So an error that it does not handle
      # makes the job dead, whatever its class, and KICK brings it back.
      def self.perform(job)
        run = RUNS[Thread.current] = Run.new(job)
        begin
          result = Base.execute(JSON.parse(job.body).merge("provider_job_id" => job.id))
        rescue Disqo::Stopped
          raise
        rescue Exception => e # rubocop:disable Lint/RescueException
          raise Disqo::Bury, "#{e.class}: #{e.message}" unless run.postpone
        end
        raise Disqo::Stopped, "the worker stops" if job.cut_off? # discard_on or rescue_from has swallowed it

        run.postpone ? raise(Disqo::Postpone, run.postpone) : result
      ensure
        RUNS.delete(Thread.current)
      end

      attr_reader :client

      # The options are those of Disqo::Client#add. A ttl counts from when the job is due, a delay is the shortest one,
      # and a priority is that of jobs without their own.
      def initialize(client = Disqo::Client.new, **options)
        super()
        @client = client
        @sending = { repeat: options.key?(:unique), **options.slice(:timeout, :repeat) }
        @options = { retry: RETRY, **options.except(:timeout, :repeat) }
        @options = { maxtries: MAXTRIES, **@options } unless @options[:retry]&.zero?
        client.logger.warn("disqo: with unique:, a queue takes no job or retry while it has one") if options[:unique]
      end

      def enqueue(job) = add([[job, nil]])

      def enqueue_at(job, timestamp) = add([[job, timestamp]])

      # Returns the number of jobs. If some were not added, it raises the first error, and each job says how it fared.
      def enqueue_all(jobs) = add(jobs.map { |job| [job, job.scheduled_at&.to_f] })

      # Continuations ask this at each checkpoint. After Rails 8.1, they pass the job.
      def stopping?(_job = nil) = @stopping ? true : RUNS.values.any? { |run| run.job.stopping? }

      # Whether another worker may have the job that this thread runs.
      def lost? = RUNS[Thread.current]&.job&.lost? || false

      private

      # Raises a Disqo::Error, and no EnqueueError: Active Job would swallow that, and few callers look at the result.
      def add(jobs_and_times)
        entries = jobs_and_times.map { |job, time| [job.queue_name, JSON.generate(job.serialize), options(job, time)] }
        results = add_batches(entries)
        jobs_and_times.zip(entries, results) { |(job, _), (_, _, options), result| note(job, options[:delay], result) }
        error = results.grep(Disqo::Error).first
        error ? raise(error) : results.size
      end

      # If no node takes a batch, the next ones would only wait for the same timeouts.
      def add_batches(entries)
        entries.each_slice(BATCH).with_object([]) do |batch, results|
          unreachable = results.last.is_a?(Disqo::Unreachable)
          results.concat(unreachable ? [results.last] * batch.size : @client.add_each(batch, **@sending))
        end
      end

      # Jobs of other backends do not expire, so ours get the longest TTL.
      def options(job, time)
        wait = time ? time - Time.now.to_f : 0
        delay = [wait, @options[:delay].to_f].max.clamp(0, TTL_MAX - KEPT).ceil
        ttl = [delay + (@options[:ttl] || TTL_MAX), TTL_MAX].min
        @options.merge(delay: delay, ttl: ttl, priority: Disqo::Priority.of(job.priority || @options[:priority]))
      end

      def note(job, delay, result)
        error = result if result.is_a?(Disqo::Error)
        note_retry(job, delay, error)
        job.provider_job_id = result unless error
        return unless job.respond_to?(:successfully_enqueued=) # since Rails 7

        job.successfully_enqueued = error.nil?
        job.enqueue_error = error
      end

      # retry_on and continuations add the running job again. If the broker cannot take it now, that is no fault of the
      # job. Then the delivery is postponed, and takes the place of the retry.
      def note_retry(job, delay, error)
        run = RUNS[Thread.current]
        return unless run && run.job.id == job.provider_job_id

        temporary = error.is_a?(Disqo::Refused) ? !error.permanent? : !error.nil?
        run.postpone = ([delay, REQUEUE_PAUSE].max if temporary)
      end
    end
  end
end

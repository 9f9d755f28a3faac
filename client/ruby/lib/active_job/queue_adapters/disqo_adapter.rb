# frozen_string_literal: true

require "English"
require "active_job"
require "concurrent/map"
require "json"
require "disqo/call_keys"
require "disqo/client"
require "disqo/job_key"
require "disqo/last_try"
require "disqo/log"
require "disqo/message_group"
require "disqo/options"
require "disqo/priority"
require "disqo/run"

module Disqo
  # Active Job with Disqo:
  #
  #   config.active_job.queue_adapter = :disqo
  #
  # The nodes are in DISQO_URL. For other settings, give a client, and options of ADDJOB for all jobs:
  #
  #   config.active_job.queue_adapter = ActiveJob::QueueAdapters::DisqoAdapter.new(Disqo::Client.new(url), retry: 20)
  #
  # Rails 7.2 and later expect the methods of AbstractAdapter. The class is written inside the module Disqo, so that it
  # can use the private constants.
  class ::ActiveJob::QueueAdapters::DisqoAdapter < # rubocop:disable Style/ClassAndModuleChildren
        (defined?(ActiveJob::QueueAdapters::AbstractAdapter) ? ActiveJob::QueueAdapters::AbstractAdapter : Object)
    RETRY = 60 # seconds until another worker gets the job of one that was killed
    MAXTRIES = 10 # deliveries in a row after which a job that kills its worker or its thread is dead
    KEPT = 30 * 24 * 3600 # seconds for which even the job with the longest delay exists after it is due
    BATCH = 1000 # jobs in one round trip

    # The options of Client#add. The broker would refuse any other only with the first job, and never sees false.
    OPTIONS = %i[async backoff delay followup for group keep max_delay maxdelay maxlen maxtries priority repeat replace
                 replicate retry sync timeout ttl unique unique_for].freeze

    RUNS = Concurrent::Map.new # the jobs that run in this process, by thread
    ERROR_EVENTS = /\A(enqueue_retry|retry_stopped|discard)\.active_job\z/
    private_constant :RETRY, :MAXTRIES, :KEPT, :BATCH, :OPTIONS, :RUNS, :ERROR_EVENTS

    # retry_on and discard_on swallow the job's error, and only these events show it.
    ActiveSupport::Notifications.subscribe(ERROR_EVENTS) do |name, *, event|
      run = RUNS[Thread.current]
      run.raised(event[:error], discarded: name == "discard.active_job") if run&.retry?(event[:job])
    end

    # Does a job that a Disqo::Worker has got. Active Job decides about retries. So an error that it does not handle
    # makes the job dead, whatever its class, and KICK brings it back.
    # @api private
    def self.perform(job)
      run = RUNS[Thread.current] = Run.new(job)
      begin
        data = run.data
        result = ActiveJob::Base.execute(data) if data
      rescue Stopped
        raise
      rescue Exception => e # rubocop:disable Lint/RescueException
        raise if run.forked?
        raise if e.is_a?(Postpone) && e.group?
        raise unhandled(run, e) unless run.repeats?

        run.raised(e)
      end
      raise Stopped, "the worker stops" if job.cut_off? # discard_on or rescue_from has swallowed it

      ending = run.ending
      ending ? raise(ending, cause: run.error) : result
    ensure
      RUNS.delete(Thread.current)
    end

    def self.unhandled(run, error)
      return NoRoom.new(Timing::NO_ROOM_PAUSE) if run.follow_ups.held_up_by?(error)

      Bury.new("#{error.class}: #{error.message}")
    end
    private_class_method :unhandled

    attr_reader :client

    # The options are those of Disqo::Client#add. A ttl counts from when the job is due, a delay is the shortest one,
    # and a priority is that of jobs without their own. They come before the defaults of a queue (QSET).
    # maxtries counts only lost deliveries, not the retries of Active Job.
    def initialize(client = Client.new, **options)
      super()
      check_names(options)
      @client = client
      options = options.reject { |_, value| value == "" }
      @warned_queues = Concurrent::Map.new # a worker has a fixed list of them
      @call_keys = CallKeys.new
      @sending = options.slice(:timeout).compact
      @repeat = options[:repeat]
      @options = options.except(:timeout, :repeat)
      raise ArgumentError, "replace needs a key: give it to disqo_key" if options[:replace] && !options[:unique]

      client.logger.warn("disqo: with unique:, a queue takes no job while it has one") if options[:unique]
    end

    def enqueue(job) = enqueue_at(job, nil)

    def enqueue_at(job, timestamp)
      run = run_of(job)
      run&.raised($ERROR_INFO) # rescue_from and continuations call retry_job without naming their error
      _, body, options = entry = entry(job, timestamp)
      return add([job], [entry]) unless run

      kept = run.retry_in_place(body, options[:delay], **options.slice(:ttl, :priority)) do
        run.follow_ups.replace(@client, successor(*entry), **@sending)
      end
      return add([job], [successor(*entry)]) unless kept || run.abandon

      note_result(job, nil)
      1
    end

    # Returns the number of jobs. If some were not added, it raises the first error, and each job says how it fared.
    def enqueue_all(jobs) = add(jobs, jobs.map { |job| entry(job, job.scheduled_at&.to_f) })

    # Continuations ask this at each checkpoint. After Rails 8.1, they pass the job. Asking cancels no job: in
    # Active Job, an interrupted job enqueues itself again.
    def stopping?(_job = nil) = @stopping ? true : RUNS.values.any? { |run| run.job.worker&.stopping? }

    # Whether the job that this thread runs was cancelled, or another worker may have it.
    def lost? = RUNS[Thread.current]&.job&.lost? || false

    # Says how far the job that this thread runs is: see Disqo::Job#progress. Outside a worker, it does nothing.
    # @rbs (untyped) -> nil
    def progress(text) = RUNS[Thread.current]&.job&.progress(text)

    # For Disqo::LastTry: ends a running job if MAXTRIES allows no retry after this error. Returns whether it does.
    # @api private
    def give_up(job, error, queue)
      run = run_of(job)
      return false unless run && error

      run.raised(error)
      limit = run.give_up do
        _, body, options = entry(job, nil)
        name = queue ? job.class.queue_name_from_part(queue) : job.queue_name
        [JSON.parse(body).merge("queue_name" => name), options[:ttl]]
      end
      warn_of_limit(run.job.queue, limit) if limit
      !limit.nil?
    end

    private

    # @rbs (Hash[Symbol, untyped]) -> void
    def check_names(options)
      unknown = (options.keys.map(&:to_sym) - OPTIONS).first or return
      raise ArgumentError, "unknown option #{unknown}: the adapter takes the options of Disqo::Client#add"
    end

    # @rbs (String, Integer) -> void
    def warn_of_limit(queue, tries)
      return if @warned_queues.put_if_absent(queue, true)

      @client.logger.warn("disqo: in queue #{Log.text(queue)}, MAXTRIES #{tries} ends jobs that have " \
                          "attempts left. Set it above attempts")
    end

    # Raises a Disqo::Error, and no EnqueueError: Active Job would swallow that, and few callers look at the result.
    def add(jobs, entries)
      run = current_run
      entries = jobs.zip(entries).map { |job, entry| keyed(run, job, entry) } if run
      results = add_batches(entries, run)
      jobs.zip(entries, results) { |job, (_, _, options), result| note(job, options[:delay], result) }
      error = results.grep(Error).first
      error ? raise(error) : results.size
    end

    # If no node takes a batch, the next ones would only wait for the same timeouts.
    def add_batches(entries, run)
      return add_batch(entries, run) if entries.size <= BATCH

      entries.each_slice(BATCH).with_object([]) do |batch, results|
        unreachable = results.last.is_a?(Unreachable)
        results.concat(unreachable ? [results.last] * batch.size : add_batch(batch, run))
      end
    end

    def add_batch(batch, run)
      repeat = repeat?(batch, run)
      return run.follow_ups.add(@client, batch, repeat: repeat, **@sending) if run

      @client.add_each(batch, repeat: repeat, **@sending)
    end

    # Whether a batch is sent again after a lost reply. A repeated replacement could displace a later one.
    # @rbs (Array[Array[untyped]], Disqo::Run?) -> bool
    def repeat?(batch, run)
      return true if @repeat
      return false if !run && !@repeat.nil?

      batch.all? { |_, _, options| options[:unique] && !options[:replace] }
    end

    # Only a retry has the same key in each delivery, because another run may add an equal job on purpose.
    def keyed(run, job, entry)
      replaces = run.retry?(job) && !run.repeats?
      replaces ? run.follow_ups.keyed(entry, FollowUps::REPLACEMENT) : @call_keys.keyed(entry)
    end

    # Returns queue, body and options.
    def entry(job, time)
      data = job.serialize
      queue = job.queue_name
      settings = @client.settings_for_add(queue)
      options = options(job, time, settings)
      options[:group] = data[MessageGroup::KEY] || options[:group]
      maxtries = @options.fetch(:maxtries) { MAXTRIES unless settings.key?("maxtries") }
      notes = { "maxtries" => maxtries || 0 }
      if (key = job.disqo_key_options)
        options.update(key)
        notes["keyed"] = true
      end
      [queue, JSON.generate(data.merge(Run::NOTES => notes)), options]
    end

    # Returns the entry of a retry that must be a new job. The running job still has its unique key, and an ORDERED
    # queue would refuse a delay or a priority.
    def successor(queue, body, options)
      options = options.except(:unique, :unique_for, :replace, :max_delay).merge(followup: true)
      return [queue, body, options] unless @client.settings(queue).key?("ordered")

      data = JSON.parse(body).merge(Run::DUE => Time.now.to_f + options[:delay])
      [queue, JSON.generate(data), options.merge(delay: 0, priority: nil)]
    end

    def delay_until(time) = [time ? time - Time.now.to_f : 0, @options[:delay].to_f].max

    # Returns the delay and the TTL of a job. With spread, they stay below the TTL that gives a queue to the leader,
    # unless the user has asked for more.
    # @rbs (Float?, Numeric?) -> [Integer, Numeric]
    def lifetime(time, ttl)
      longest = @client.spread? && ttl.to_f <= Timing::SPREAD_TTL ? Timing::SPREAD_TTL : Timing::TTL_MAX
      delay = delay_until(time).clamp(0, longest - KEPT).ceil
      [delay, [delay + (ttl || longest), longest].min]
    end

    # Jobs of other backends do not expire, so ours get the longest TTL unless their queue has one. RETRY 0 of a queue
    # is not followed: it would lose the jobs of a worker that stops.
    def options(job, time, settings)
      delay, ttl = lifetime(time, @options[:ttl] || settings["ttl"])
      { retry: settings["retry"]&.nonzero? || RETRY, **@options, maxtries: maxtries(settings),
        delay: delay, ttl: ttl, priority: priority(job) }
    end

    def priority(job) = Priority.of(Options.value(job.priority) || @options[:priority])

    # The broker's MAXTRIES would count retries too, so Run applies the adapter's. It replaces that of the queue.
    def maxtries(settings)
      0 if @options[:maxtries] && settings.key?("maxtries")
    end

    def note(job, delay, result)
      error = result if result.is_a?(Error)
      run_of(job)&.added(delay, error)
      job.provider_job_id = result unless error
      note_result(job, error)
    end

    def note_result(job, error)
      return unless job.respond_to?(:successfully_enqueued=) # since Rails 7

      job.successfully_enqueued = error.nil?
      job.enqueue_error = error
    end

    # Returns the run of this thread if the job is its retry. retry_on and continuations add the running job again.
    def run_of(job)
      run = current_run
      run if run&.retry?(job)
    end

    def current_run
      run = RUNS[Thread.current]
      run unless run&.forked?
    end
  end
end

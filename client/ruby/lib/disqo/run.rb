# frozen_string_literal: true

require "json"
require_relative "errors"
require_relative "follow_ups"
require_relative "message_group"
require_relative "timing"

module Disqo
  # Run is one delivery of a job of Active Job, and decides how it ends.
  #
  # Active Job retries by enqueuing the running job again. The delivery then ends with a NACK that carries the new body,
  # so the job keeps its id, its place and its share of the quota.
  class Run
    # The time before which a job must not run. An ORDERED queue takes no DELAY, so such a job waits at its turn.
    DUE = "disqo_due"

    # The adapter's notes in a body: the broker's "tries" and "kicks" when the body was written, and after how many
    # further tries the job is dead ("maxtries"). Those are lost deliveries, because each retry writes a new body.
    # "keyed" says that the job was added with a key of its own.
    NOTES = "disqo"

    attr_reader :job, :follow_ups, :error # what the job has raised, if anything

    def initialize(job)
      @job = job
      @pid = Process.pid
      @follow_ups = FollowUps.new(job)
      @ending = @error = @retry = @death = nil
    end

    # Returns what Active Job executes, or nil if the job must not run now.
    def data
      job.task = stored["job_class"]
      early = stored[DUE].to_f - Time.now.to_f
      @ending = Postpone.new(early) if early.positive?
      @ending = Bury.new("its worker was lost #{lost_deliveries} times") if kills_its_workers?
      with_attempts(stored).merge("provider_job_id" => job.id) unless @ending
    end

    # Returns the error that tells the worker how the delivery ends, or nil if the job has succeeded.
    def ending
      return @death if @death
      return retry_ending(*@retry) if @retry

      @ending || (Fail.new(reason) if failed?)
    end

    # Whether the job goes back to the broker, whatever else happens in this delivery.
    def repeats? = !@retry.nil? || !@death.nil? || @ending.is_a?(Postpone)

    # Whether this is a child of the process that runs the job.
    def forked? = Process.pid != @pid

    # Whether the adapter's maxtries lets the job die if it loses one more worker.
    def last_try?
      notes["maxtries"].to_i == lost_deliveries + 1
    rescue StandardError
      false # the body is malformed, which is reported when the job runs
    end

    def retry?(active_job) = job.id == active_job.provider_job_id

    # Notes the error that the job has raised, if any. A continuation's interrupt is no failure.
    def raised(error, discarded: false)
      if defined?(ActiveJob::Continuation::Interrupt) && error.is_a?(ActiveJob::Continuation::Interrupt)
        @interrupted = true
      elsif error
        @error = error
        @discarded = discarded
      end
    end

    # Lets the delivery stand in for a retry with this body, if it can. Returns whether it does. The block adds the
    # retry as a new job: see Retry.
    def retry_in_place(body, delay, ttl: nil, priority: nil, &successor)
      data = JSON.parse(body)
      return false unless stands_in?(data)

      priority = nil if ordered? || data["priority"] == stored["priority"] || replaced?
      @retry = [data, delay, { ttl: ttl, priority: priority }, successor]
      true
    end

    # Lets the job die if MAXTRIES allows no retry after its error. Returns that limit if this call has decided so. The
    # block returns the data and the TTL of the retry, which the dead job keeps for KICK.
    def give_up
      return if @death || !@error || job.cut_off?

      shown = job.maxtries
      limit = shown || likely_maxtries
      return unless limit.between?(1, job.tries + 1)

      data, ttl = yield
      return unless stands_in?(data)

      @death = shown ? retry_ending(data, 0, { ttl: ttl }, nil) : Bury.new(reason)
      limit
    end

    # If the broker cannot take a retry now, that is no fault of the job. Then the delivery is postponed.
    def added(delay, error)
      temporary = error.is_a?(Refused) ? !error.permanent? : !error.nil?
      @ending = (NoRoom.new([delay, Timing::NO_ROOM_PAUSE].max) if temporary)
    end

    # Lets the delivery end without a retry if the job was deleted or replaced, or another worker has it. Returns
    # whether it does.
    # @rbs () -> bool
    def abandon
      if job.revoked?
        @ending = Postpone.new(0)
      elsif replaced?
        # The broker deletes a replaced job now. A copy of the body that never had the key runs again, without the note.
        @ending = Retry.new(0, body: JSON.generate(stored.merge(NOTES => notes.except("keyed"))), free: true)
      else
        return false
      end
      true
    end

    private

    def stored = @stored ||= JSON.parse(job.body)

    def notes = stored[NOTES].to_h

    # A job that is replaced while it runs loses its key.
    # @rbs () -> bool
    def replaced? = notes.key?("keyed") && job.keyless?

    def ordered? = job.settings.key?("ordered")

    def kicked? = job.kicks > notes["kicks"].to_i

    def lost_deliveries = job.tries - (kicked? ? 0 : notes["tries"].to_i)

    def kills_its_workers? = notes["maxtries"].to_i.between?(1, lost_deliveries)

    # BREAKER would count a discarded job that ends as failed.
    def failed? = @discarded ? !job.settings.key?("breaker") : !@error.nil?

    # A job with the adapter's limit has not got that of its queue.
    def likely_maxtries = notes["maxtries"].to_i.zero? ? job.settings["maxtries"].to_i : 0

    def stands_in?(data) = !@retry && job.retries? && !moves?(data) && !limited_by_old_version?

    def moves?(data) = data["queue_name"] != job.queue || data[MessageGroup::KEY] != stored[MessageGroup::KEY]

    # Whether version 0.3 has retried the jobs of this queue by NACK, and therefore given them no MAXTRIES.
    def old_version_nacks? = ordered? || job.settings.key?("breaker")

    # Version 0.3 has limited lost deliveries with the broker's MAXTRIES, which would now cut the attempts short.
    def limited_by_old_version? = !stored.key?(NOTES) && !old_version_nacks?

    # KICK starts the attempts again. The NACKs of version 0.3 left the body as it was, so they count as executions;
    # without exception_executions, retry_on compares its attempts with those.
    def with_attempts(data)
      if kicked?
        data.merge(data.slice("executions", "resumptions").transform_values { 0 }, "exception_executions" => {})
      elsif !data.key?(NOTES) && job.tries.positive? && old_version_nacks?
        data.merge("executions" => data["executions"].to_i + job.tries, "exception_executions" => nil)
      else
        data
      end
    end

    def retry_ending(data, delay, options, successor)
      free = @error.nil?
      counts = { "tries" => job.tries + (free ? 0 : 1), "kicks" => [job.kicks, notes["kicks"].to_i].max }
      body = JSON.generate(data.merge(NOTES => data[NOTES].to_h.merge(notes.slice("keyed"), counts)))
      Retry.new(delay, body: body, reason: reason, free: free, yield_place: yields?(delay), **options, &successor)
    end

    # Nothing bounds a retry_job without an error, and it may wait for a job behind it.
    def yields?(delay)
      return delay.zero? && !ordered? if @error || @interrupted

      true
    end

    def reason
      "#{@error.class}: #{@error.message}" if @error
    rescue StandardError
      @error.class.to_s # its message is broken
    end
  end
  private_constant :Run
end

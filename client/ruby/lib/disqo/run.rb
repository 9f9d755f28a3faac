# frozen_string_literal: true

require "json"
require_relative "errors"

module Disqo
  # Run is one delivery of a job of Active Job, and what becomes of its retry.
  #
  # Active Job retries by adding the job again. On an ORDERED queue that would lose its place, and a BREAKER would see
  # no failure. There the delivery ends with a NACK instead. That cannot change the body, so the broker's tries count as
  # executions.
  class Run
    # The time before which a job must not run. An ORDERED queue takes no DELAY, so such a job waits at its turn.
    DUE = "disqo_due"
    REQUEUE_PAUSE = 5 # seconds that a job waits at least, if its retry could not be added

    # What differs between a job and its retry in any case.
    VOLATILE = %w[provider_job_id executions exception_executions enqueued_at scheduled_at locale timezone].freeze
    private_constant :VOLATILE

    def self.in_place?(settings) = settings.key?("ordered") || settings.key?("breaker")

    # The ending is the error with which the delivery takes the place of a retry, or nil.
    attr_reader :job, :ending

    def initialize(job)
      @job = job
      @ending = nil
    end

    # Returns what Active Job executes, or nil if the job is not due. Without exception_executions, retry_on compares
    # its attempts with executions.
    def data
      data = JSON.parse(job.body).merge("provider_job_id" => job.id)
      early = data[DUE].to_f - Time.now.to_f
      @ending = Postpone.new(early) if early.positive?
      return if @ending
      return data unless job.tries.positive? && in_place?

      data.merge("executions" => data["executions"].to_i + job.tries, "exception_executions" => nil)
    end

    def retry?(active_job) = job.id == active_job.provider_job_id

    # Lets the delivery stand in for a retry with this body, if it can. Returns whether it does.
    def keep_place(body, delay)
      same = in_place? && !@ending && essence(body) == essence(job.body)
      @ending = Retry.new(delay) if same
      same
    end

    # If the broker cannot take a retry now, that is no fault of the job. Then the delivery is postponed.
    def added(delay, error)
      temporary = error.is_a?(Refused) ? !error.permanent? : !error.nil?
      @ending = (Postpone.new([delay, REQUEUE_PAUSE].max) if temporary) unless @ending.is_a?(Retry)
    end

    private

    def in_place? = Run.in_place?(job.settings)

    def essence(body) = JSON.parse(body).except(DUE, *VOLATILE)
  end
end

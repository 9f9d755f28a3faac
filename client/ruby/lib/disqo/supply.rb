# frozen_string_literal: true

require_relative "batcher"

module Disqo
  # Supply fetches the jobs of a worker's threads, and acknowledges their successes in the same write. A shared round
  # trip never waits for a job, and is tried once. A thread that it has not served acts by itself, with the usual rules
  # for errors. Supply is safe for concurrent use.
  class Supply
    # What one thread asks for: that a job is acknowledged with its result, that it gets a job, or both.
    Request = Struct.new(:finished, :result, :free)

    # The options are those of Worker.new.
    # @rbs (Client, queues: Array[String], round_robin: bool, threads: Integer, held: bool) -> void
    def initialize(client, queues:, round_robin:, threads:, held:)
      @client = client
      @queues = queues
      @order = queues # of the next GETJOB
      @round_robin = round_robin
      @held = held # such a job needs a connection of its own
      @batcher = (Batcher.new(batch_size(threads)) { |requests| serve(requests) } if threads > 1 && !held)
      @dry = false # whether the last fetch has found too few jobs
    end

    # Returns a job if the node has one at hand, and other threads ask at the same moment.
    # @rbs () -> Job?
    def take = (submit(Request.new(nil, nil, true))&.last unless @dry)

    # Waits for a job, as Client#get does.
    # @rbs () -> Job?
    def wait
      job = @client.get(*@order, held: @held)
      @dry = job.nil?
      pass_turn(job) if job
      job
    end

    # Returns whether a node has accepted the success of the job. With free, it also returns the thread's next job, if
    # the node has one at hand.
    # @rbs (Job, String?, free: bool) -> [bool, Job?]
    def acknowledge(job, result, free:) = submit(Request.new(job, result, free)) || [false, nil]

    private

    # If all threads shared a round trip, the processor would be idle during it. So some run while others wait.
    # @rbs (Integer) -> Integer
    def batch_size(threads) = [threads.fdiv(3).ceil, 2].max

    # @rbs (Request) -> [bool, Job?]?
    def submit(request) = @batcher ? @batcher.call(request) : serve([request]).first

    # @rbs (Array[Request]) -> Array[[bool, Job?]]
    def serve(requests)
      finished = requests.filter_map { |request| [request.finished, request.result] if request.finished }
      return [] if finished.empty? && requests.one?

      wanted = requests.count(&:free)
      accepted, jobs = @client.exchange(finished, @order, wanted, round_robin: @round_robin)
      @dry = jobs.size < wanted if wanted.positive?
      pass_turn(jobs.last) if jobs.any?
      requests.map { |request| [accepted.include?(request.finished), (jobs.shift if request.free)] }
    end

    # The next GETJOB begins after the queue that gave the job, so that empty queues do not skew the turns.
    # @rbs (Job) -> void
    def pass_turn(job)
      @order = @queues.rotate(@queues.index { |name| name.to_s.b == job.queue.b }.to_i + 1) if @round_robin
    end
  end
  private_constant :Supply
end

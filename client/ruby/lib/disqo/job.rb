# frozen_string_literal: true

require_relative "errors"
require_relative "log"
require_relative "progress"
require_relative "timing"

module Disqo
  # Job is a job that a worker has got. Its tries are the earlier deliveries that failed, as far as the node knows.
  class Job
    TASK_MAX = 200 # characters of a task's name in the log
    private_constant :TASK_MAX

    attr_reader :id, :queue, :body, :tries

    # The number of this delivery, and the connection that has made it.
    # @api private
    attr_reader :token, :connection

    # How often KICK has brought the job back.
    attr_reader :kicks

    # How often NACK has given the job back, and how often it returned because a worker with held: true was gone.
    # @api private
    attr_reader :nacks, :crashes

    # What Client#wait returns if the block raises no error. The value of the block is not sent. A String is sent as it
    # is, nil is no result, and other values are sent as JSON. The work is done even if the result cannot be encoded,
    # has more than 1 MiB, or the broker refuses it. So the worker then logs an error, and acknowledges the job without
    # a result.
    attr_accessor :result

    # The worker that runs the job.
    # @api private
    attr_accessor :worker

    # The client that has got the job.
    # @api private
    attr_writer :client

    # Whether the job returns to its queue when its connection ends.
    # @api private
    attr_accessor :held

    # Until when the worker's stop does not end the handler, by the clock of Timing.
    # @api private
    attr_writer :spared_until

    # When the lease ends unless it is renewed, by the clock of Timing.
    # @api private
    attr_writer :lease_ends

    # What the handler has last given to progress, or nil.
    # @api private
    attr_reader :progress_text

    # What the job does, for the log: its class in Active Job.
    # @api private
    attr_writer :task

    # When the handler was first cancelled, and when it reached its time limit, by the clock of Timing; or nil.
    # @api private
    attr_reader :cancelled_at, :timed_out_at

    # Takes the connection that delivered the job, and an element of GETJOB's reply: queue, id and body, followed by
    # the names and values of its counters. Only a held job has "crashes".
    # @api private
    def initialize(connection, queue, id, body, *counters)
      counts = counters.each_slice(2).to_h
      @connection = connection
      @token = counts.fetch("token")
      @queue = queue.force_encoding(Encoding::UTF_8)
      @id = id
      @body = body.force_encoding(Encoding::UTF_8) # whatever the locale of this process is
      @tries = counts.fetch("tries")
      @kicks = counts.fetch("kicks")
      @nacks = counts.fetch("nacks")
      @crashes = counts.fetch("crashes", 0)
      @taken = @held = false
      @task = @cancelled_at = @timed_out_at = nil
      @spared_until = 0
      @reported_lost = @reported_stopping = false
      @lease_ends = Float::INFINITY
      @worker = nil
      @client = nil
      @result = @progress_text = nil
    end

    # @api private
    def node = connection.node

    # The key of the job's group, or nil. It asks the broker, so call it while the handler runs.
    def group
      fields = @client.show(self) or raise Error, "no node shows job #{id}: it has ended, or the user lacks +show"
      fields["group"]&.force_encoding(Encoding::UTF_8)
    end

    # The job's MAXTRIES, 0 if it has none, or nil if no node shows it. It asks the broker.
    # @api private
    def maxtries = @client.show(self)&.fetch("max-tries", nil)

    # Whether a node shows the job without a unique key. It asks the broker.
    # @api private
    # @rbs () -> bool
    def keyless?
      fields = @client.show(self)
      !fields.nil? && fields["unique"].nil?
    end

    # What QSET has set for the job's queue.
    # @api private
    def settings = @client.settings(queue)

    # How often the job's worker has vanished without a report.
    # @api private
    def workers_lost = [tries - nacks, 0].max + crashes

    # Says how far the handler is, for Client#progress and the dashboard, which shows "42%" as a bar. It never waits for
    # the broker: the latest text goes with the renewals of the lease. It is cut to 512 bytes.
    # @rbs (untyped) -> nil
    def progress(text)
      @progress_text = Progress.cut(text)
      nil
    end

    # How commands name this delivery.
    # @api private
    def delivery = "#{id}:#{token}"

    # The job's id for the log, with its task if that is known.
    # @api private
    # @rbs () -> String
    def name = @task.is_a?(String) ? "#{id} (#{Log.text(@task[0, TASK_MAX])})" : id

    # @api private
    # @rbs () -> String
    def label = "job #{name} of queue #{Log.text(queue)}"

    # Whether the job was cancelled, or another worker may have it by now. A long handler can ask this, and end early.
    # It becomes false again if the lease is renewed after an outage.
    def lost?
      lost = @taken || timed_out? || (retries? && Timing.now > @lease_ends)
      @reported_lost ||= lost
      lost
    end

    # Whether lost? has ever answered true, so that the handler may have left its work unfinished.
    # @api private
    def reported_lost? = @reported_lost

    # Whether the broker has said that this delivery is over.
    # @api private
    def taken? = @taken

    # @api private
    def lose
      @cancelled_at ||= Timing.now
      @taken = true
    end

    # Whether the handler has exceeded the worker's time limit, so that the worker reports this delivery as failed.
    # @api private
    # @rbs () -> bool
    def timed_out? = !@timed_out_at.nil?

    # @api private
    # @rbs () -> void
    def time_out
      @cancelled_at ||= Timing.now
      @timed_out_at = Timing.now
    end

    # Asks the broker whether this delivery is over, for example after DELJOB. No new job may replace it then.
    # @api private
    # @rbs () -> bool
    def revoked?
      return true if @taken || timed_out?
      return false unless retries?

      @client.tell(self, "WORKING").zero? && lose
    rescue Error => e
      e.is_a?(Refused) && e.code == "NOJOB" && lose
    end

    # Whether the worker is stopping. A long handler can ask this, save its progress, and return. Once it has got true,
    # the job goes back to its queue.
    def stopping? = @reported_stopping = !@worker.nil? && @worker.stopping?

    # Whether stopping? has answered true, so that the handler may have left its work unfinished.
    # @api private
    def reported_stopping? = @reported_stopping

    # Whether the worker's time to stop is over, so that it ends the handler with Stopped.
    # @api private
    def cut_off? = !@worker.nil? && @worker.cut_off? && Timing.now >= @spared_until

    # Whether the job comes again if it is not acknowledged. The last digit of its id says so.
    # @api private
    def retries? = @retries ||= id[-1].hex.odd?
  end
end

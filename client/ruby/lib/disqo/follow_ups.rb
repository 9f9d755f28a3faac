# frozen_string_literal: true

require "digest"
require_relative "errors"
require_relative "log"
require_relative "timing"

module Disqo
  # FollowUps adds the jobs that continue one delivery of a job. It repeats ADDJOB through a failover or an outage, with
  # keys that make this safe. An entry is an array of queue, body and options.
  class FollowUps
    REPLACEMENT = "replacement" # the step of a job that takes the place of the running one
    KEY_TIME = 3600   # seconds for which a key outlasts its job
    LONGEST_PAUSE = 5 # seconds between two attempts
    private_constant :KEY_TIME, :LONGEST_PAUSE

    # @rbs (Job) -> void
    def initialize(job)
      @job = job
      @counts = Hash.new(0) # by step: a job may add equal jobs on purpose
      @obstacle = nil
    end

    # Returns the entry with a key for this step, unless it has the application's key.
    # @rbs (Array[untyped], untyped) -> Array[untyped]
    def keyed(entry, step)
      queue, body, options = entry
      return entry if options[:unique]

      @attempt ||= Digest::SHA256.hexdigest(@job.body) # a retry in place changes the body
      name = Digest::SHA256.hexdigest([@attempt, step].inspect)[0, 32]
      key = [@job.id, @job.kicks, name, @counts[name] += 1].join(":")
      [queue, body, options.merge(unique: key, unique_for: KEY_TIME)]
    end

    # Adds entries that have keys, and returns what Client#add_each does. Without repeat, it gives up on an entry that
    # may have been added.
    # @rbs (Client, Array[Array[untyped]], ?repeat: bool, **untyped) -> Array[String | Error]
    def add(client, entries, repeat: true, **sending)
      results = []
      pending = entries.each_index.to_a
      (1..).each do |round|
        replies = client.add_each(entries.values_at(*pending), **sending, repeat: repeat)
        pending.zip(replies) { |i, reply| results[i] = reply }
        @obstacle ||= pending.filter_map { |i| results[i] if obstacle?(results[i], entries[i].last) }.first
        pending.select! { |i| outage?(results[i]) && (repeat || !uncertain?(results[i])) }
        return results if pending.empty? || @job.cut_off?

        log_wait(client, results[pending.first]) if round == 1
        Timing.wait(Timing.pause(round, LONGEST_PAUSE)) { @job.cut_off? }
      end
    end

    # Adds the job that takes the place of the running one, or raises an Error.
    # @rbs (Client, Array[untyped], **untyped) -> String
    def replace(client, entry, **sending)
      result = add(client, [keyed(entry, REPLACEMENT)], **sending).first
      result.is_a?(Error) ? raise(result) : result
    end

    # Whether this error has kept a follow-up out only for now, so that the running job should come again.
    # @rbs (Exception) -> bool
    def held_up_by?(error) = error.equal?(@obstacle)

    private

    # @rbs (Client, Error) -> void
    def log_wait(client, error)
      client.logger.warn("disqo: job #{@job.name} waits to add a job: #{Log.text(error.message)}")
    end

    # A full node is no outage: if all handlers waited for memory or disk space, none would free it.
    # @rbs (String | Error) -> bool
    def outage?(result)
      return result.is_a?(Error) unless result.is_a?(Refused)

      result.outage? && !result.message.match?(/\ANOREPL .*memory/)
    end

    # @rbs (Error) -> bool
    def uncertain?(error) = error.is_a?(Refused) ? error.uncertain? : error.is_a?(Unanswered)

    # The refusal of a job without followup is the application's error, unless a disk is full.
    # @rbs (String | Error, Hash[Symbol, untyped]) -> bool
    def obstacle?(result, options)
      return false if !result.is_a?(Refused) || result.permanent? || outage?(result)

      result.code == "MISCONF" || options.fetch(:followup, false)
    end
  end
  private_constant :FollowUps
end

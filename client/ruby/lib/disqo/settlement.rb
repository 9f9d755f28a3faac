# frozen_string_literal: true

require "json"
require_relative "errors"
require_relative "follow_ups"
require_relative "reason"
require_relative "timing"

module Disqo
  # Settlement tells the broker how a delivery has ended. It raises no Error: if no node hears it, the job comes again.
  class Settlement
    LONGEST_BACKOFF = 300 # seconds that a failed job waits, if it has no BACKOFF of its own
    LONGEST_PAUSE = 5     # seconds between two attempts to tell the broker
    RESULT_MAX = 1 << 20  # bytes; the largest result that the broker takes
    SEARCH_TIME = 3       # seconds for which a report is repeated if no running node knows the job
    private_constant :SEARCH_TIME

    # Reports outlast an outage, until the worker's time to stop is over. After other errors, attempts go on until
    # lease_ends, by the clock of Timing.
    def initialize(client, job, lease_ends:, logger:)
      @client = client
      @job = job
      @lease_ends = lease_ends
      @logger = logger
    end

    # A success has no token: it counts even if another worker has the job, so that a slow job does not repeat for ever.
    def acknowledge = tell("ACKJOB", token: false)

    # The job's result as ACKJOB takes it, or nil.
    # @rbs () -> String?
    def result = defined?(@result) ? @result : @result = encoded_result

    # Acknowledges a job with its result. A result that no node takes is left out, so that the job does not run again
    # because of it.
    def complete
      text = result or return acknowledge
      offer("ACKJOB", "RESULT", text, token: false)
    rescue Error => e
      drop_result(e.message)
      acknowledge
    end

    def bury(reason) = tell("BURY", "REASON", reason)

    # Without a BACKOFF of its own, a job comes again at once after its first failure, and later each time after that.
    def nack(reason)
      return tell("NACK", "REASON", reason) if @job.tries.zero?

      own_backoff = @client.show(@job)&.fetch("backoff-base")&.positive?
      delay = [2**[@job.tries - 1, 16].min, LONGEST_BACKOFF].min
      tell("NACK", *(["DELAY", delay] unless own_backoff), "REASON", reason)
    end

    def fail_for_good(reason) = tell("ACKJOB", "FAILED", reason)

    # Gives a job back with a delay of the caller's choice, and changes it as a Retry says.
    def retry_in(seconds, reason, how)
      return if @job.taken?

      delay = seconds.ceil.clamp(0, Timing::TTL_MAX - Timing::USUAL_TTL)
      options = ["DELAY", delay, *(how.free? ? ["FREE"] : ["REASON", reason])]
      options.push("YIELD") if how.yield_place?
      options.push("TTL", how.ttl) if how.ttl
      options.push("BODY", how.body) if how.body
      return retry_as_new_job(how, delay, reason) if how.priority && !promote(how.priority)

      offer("NACK", *options)
    rescue Refused => e
      e.permanent? ? retry_as_new_job(how, delay, reason) : repeat_unchanged(delay, e)
    rescue Error => e
      repeat_unchanged(delay, e)
    end

    # Returns a job that was not done. It uses up no try.
    def give_back = tell("NACK", "FREE")

    # Like give_back, with a delay in whole seconds.
    # @rbs (Integer) -> void
    def give_back_for(seconds) = tell("NACK", "DELAY", seconds, "FREE")

    # Returns the job after a delay. A job that would expire meanwhile gets a new TTL, unless its producer chose a short
    # TTL as a deadline. With group, the whole group waits.
    def postpone(seconds, group: false, for_room: false)
      return if @job.taken?
      return give_back unless seconds.positive? || group

      delay = seconds.ceil.clamp(1, Timing::TTL_MAX - Timing::USUAL_TTL)
      fields = @client.show(@job) if @job.retries?
      if fields && !deadline? && fields["ttl"] <= delay + fields["retry"]
        prolong(fields, delay, group)
      elsif fields && fields["ttl"] <= delay
        @logger.error("disqo: #{@job.label} is dead: it was postponed beyond its TTL")
        bury("postponed beyond its TTL")
      else
        group ? rest_group(delay) : rest(delay, for_room)
      end
    end

    private

    # Sends a command that has an alternative. It raises an Error as soon as repeating it is unlikely to help.
    def offer(command, *options, token: true) = persist(command, options, token: token, final: %w[OOM MISCONF])

    # Returns nil if the job keeps its priority.
    def promote(priority)
      @client.call("PROMOTE", @job.id, "PRIORITY", priority).nonzero?
    rescue Error
      nil
    end

    # The new job is added first, so a crash in between causes a duplicate.
    def retry_as_new_job(how, delay, reason)
      return if @job.revoked?

      if how.successor
        how.successor.call
      else
        fields = @client.show(@job) or raise Error, "no node shows it, or the user lacks +show"
        tries = @job.tries + (how.free? ? 0 : 1)
        return bury(reason) if fields["max-tries"].between?(1, tries)

        add_successor(fields, delay, tries: tries, **{ body: how.body, ttl: how.ttl, priority: how.priority }.compact)
      end
      tell("ACKJOB")
    rescue Error => e
      repeat_unchanged(delay, e)
    end

    def repeat_unchanged(delay, error)
      @logger.error("disqo: the retry of #{@job.label} was not stored: #{error.message}")
      return bury("its retry was refused with #{error.code}") if error.is_a?(Refused) && error.permanent?

      postpone([delay, Timing::NO_ROOM_PAUSE].max, for_room: true)
    end

    # A job that waits for room goes behind the others, which may free that room.
    def rest(delay, for_room)
      yields = for_room && !@job.settings.key?("ordered")
      tell("NACK", "DELAY", delay, "FREE", *("YIELD" if yields))
    end

    def rest_group(delay)
      persist("NACK", ["DELAY", delay, "FREE", "GROUP"])
    rescue Error => e
      @logger.error("disqo: #{@job.label} is postponed without its group: #{e.message}")
      tell("NACK", "DELAY", delay, "FREE")
    end

    # Returns nil if the job has no result that the broker can take.
    def encoded_result
      result = @job.result
      return if result.nil?

      text = result.is_a?(String) ? result : JSON.generate(result)
      return text.b if text.bytesize <= RESULT_MAX

      drop_result("it has #{text.bytesize} bytes, and the limit is #{RESULT_MAX}")
    rescue StandardError, ScriptError, SystemStackError => e # the user's to_json can raise any of them
      drop_result(Reason.first_line(e))
    end

    def drop_result(why)
      @logger.error("disqo: #{@job.label} is acknowledged without its result: #{why}")
      nil
    end

    # The last four digits of an id are the job's TTL in minutes.
    def deadline? = @job.id[-4..].hex < Timing::USUAL_TTL / 60

    def add_successor(fields, delay, body: @job.body, tries: @job.tries, **changes)
      backoff = fields.values_at("backoff-base", "backoff-max") if fields["backoff-base"].positive?
      maxtries = [fields["max-tries"] - tries, 1].max if fields["max-tries"].positive?
      options = { delay: delay, retry: fields["retry"], priority: fields["priority"], replicate: fields["repl"],
                  backoff: backoff, maxtries: maxtries, keep: fields["keep"]&.nonzero?, group: fields["group"] }
      FollowUps.new(@job).replace(@client, [@job.queue, body, { **options, followup: true, **changes }])
    end

    # If the broker cannot extend the TTL, a new job replaces this one, and its group does not wait.
    def prolong(fields, delay, group)
      ttl = [delay + @job.settings.fetch("ttl", Timing::USUAL_TTL), Timing::TTL_MAX].min
      offer("NACK", "DELAY", delay, "FREE", *("GROUP" if group), "TTL", ttl)
    rescue Error
      replace(fields, delay)
    end

    def replace(fields, delay)
      return if @job.revoked?

      add_successor(fields, delay)
      tell("ACKJOB")
    rescue Error => e
      @logger.error("disqo: #{@job.label} cannot be postponed beyond its TTL: #{e.message}")
      nack("cannot be postponed beyond its TTL")
    end

    # Sends a command that has no alternative.
    def tell(command, *options, token: true)
      return if @job.taken? && token # the job's end is not ours to tell

      persist(command, options, token: token)
    rescue Error => e
      @logger.error("disqo: no node took #{command} #{@job.name}, so the job comes again: #{e.message}")
    end

    # Repeats a command as long as that may help, but not after an error with a final code. Then it raises the error.
    def persist(command, options, token: true, final: [])
      failures = 0
      begin
        @client.tell(@job, command, *options, token: token)
      rescue Error => e
        raise unless repeat?(command, e, final)

        Timing.wait(Timing.pause(failures += 1, LONGEST_PAUSE)) { @job.cut_off? }
        retry
      end
    end

    def repeat?(command, error, final)
      return false if @job.cut_off?
      return true unless error.is_a?(Refused)
      return false if error.permanent? || final.include?(error.code)
      return true if command == "ACKJOB"
      return searching? if error.message.start_with?("TRYAGAIN no node that answers knows the job")

      error.outage? || Timing.now < @lease_ends
    end

    # The job was deleted, or comes again when its node is back. Waiting for that would keep a thread from other jobs.
    def searching?
      @search_ends ||= Timing.now + SEARCH_TIME
      Timing.now < @search_ends
    end
  end
  private_constant :Settlement
end

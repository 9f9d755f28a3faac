# frozen_string_literal: true

require_relative "errand"
require_relative "errors"
require_relative "timing"

module Disqo
  # Settings caches what QSET has set for queues. Threads can share it: at worst, several of them ask at once.
  class Settings
    FRESH = 5    # seconds for which a reply is used without a new QGET
    REFUSED = 60 # seconds for which QGET is not repeated after a refusal
    STALE = 55   # further seconds for which an add uses what is known, while it refreshes that
    QUEUES_MAX = 1000

    # The times are by the clock of Timing.
    Entry = Struct.new(:settings, :fresh_until, :usable_until)
    UNKNOWN = Entry.new({}.freeze, -Float::INFINITY, -Float::INFINITY).freeze
    private_constant :STALE, :Entry, :UNKNOWN

    def initialize(client)
      @client = client
      @known = {}
      @due = {} # its keys are the known queues that the next add asks for
      @mutex = Mutex.new
    end

    # If QGET fails, the settings are the last known ones, or none: a job must not be refused because of that.
    def of(queue)
      known = entry(queue)
      return known.settings if Timing.now < known.fresh_until

      take(queue, @client.call("QGET", queue))
    rescue Error => e
      take(queue, e)
    end

    # Like of, but returns settings that are up to a minute old without asking. The next add then refreshes them.
    # @rbs (String) -> Hash[String, untyped]
    def for_add(queue)
      @mutex.synchronize do
        known = @known.fetch(queue, UNKNOWN)
        now = Timing.now
        next if now >= known.usable_until

        @due[queue] = true if now >= known.fresh_until
        known.settings
      end || of(queue)
    end

    # Returns the QGETs that are due, each once. If one gets no reply, for_add makes it due again.
    # @rbs () -> Array[Errand]
    def errands
      return [] if @due.empty?

      queues = @mutex.synchronize { @due.keys.tap { @due.clear } }
      queues.map { |queue| Errand.new(["QGET", queue], ->(reply) { take(queue, reply) }) }
    end

    private

    # @rbs (String) -> Entry
    def entry(queue) = @mutex.synchronize { @known.fetch(queue, UNKNOWN) }

    # Notes the reply to QGET, and returns the settings that count now.
    # @rbs (String, Array[untyped] | Error | nil) -> Hash[String, untyped]
    def take(queue, reply)
      return remember(queue, FRESH, Array(reply).each_slice(2).to_h.freeze) unless reply.is_a?(Error)

      last = entry(queue)
      return remember(queue, REFUSED, last.settings) if reply.is_a?(Refused) && reply.permanent?
      return last.settings if last.equal?(UNKNOWN) # a guess must not outlast the outage

      remember(queue, FRESH, last.settings, usable_until: last.usable_until)
    end

    # @rbs (String, Integer, Hash[String, untyped], ?usable_until: Float) -> Hash[String, untyped]
    def remember(queue, seconds, settings, usable_until: Timing.now + seconds + STALE)
      @mutex.synchronize do
        [@known, @due].each(&:clear) if @known.size >= QUEUES_MAX && !@known.key?(queue)
        @known[queue] = Entry.new(settings, Timing.now + seconds, usable_until)
      end
      settings
    end
  end
  private_constant :Settings
end

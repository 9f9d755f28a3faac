# frozen_string_literal: true

require "securerandom"
require_relative "timing"

module Disqo
  # CallKeys makes the keys that let one call repeat its ADDJOB. A key that outlasts its job costs the broker memory,
  # and no command frees it early. So only a bounded number of keys do. The others end with their jobs: such a job runs
  # twice if its reply is lost and it is done before the repetition. It is safe for concurrent use.
  class CallKeys
    TIMES = [30, 3].freeze # seconds of FOR: enough for a failover, and enough for a reconnect
    KEYS_MAX = 1000        # that are reserved at once, for each of these times

    # @rbs () -> void
    def initialize
      @ends = TIMES.to_h { |seconds| [seconds, []] } # when the reserved keys expire, the earliest first
      @mutex = Mutex.new
    end

    # Takes queue, body and options, and returns them with a new key, unless they have the application's key.
    # @rbs (Array[untyped]) -> Array[untyped]
    def keyed(entry)
      queue, body, options = entry
      return entry if options[:unique]

      [queue, body, options.merge(unique: SecureRandom.urlsafe_base64, unique_for: @mutex.synchronize { reserve })]
    end

    private

    # Returns the longest time that has room for another key.
    # @rbs () -> Integer?
    def reserve
      now = Timing.now
      TIMES.find do |seconds|
        ends = @ends[seconds]
        ends.shift while ends.any? && ends.first <= now
        ends.push(now + seconds) if ends.size < KEYS_MAX
      end
    end
  end
  private_constant :CallKeys
end

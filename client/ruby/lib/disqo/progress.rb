# frozen_string_literal: true

require_relative "timing"

module Disqo
  # Progress decides which text of a handler the renewals of its lease carry. Only the lease's thread uses it.
  class Progress
    MAX = 512    # bytes that the broker takes
    INTERVAL = 1 # seconds between two changes

    # Returns the text as at most MAX bytes of valid UTF-8. Bytes without an encoding are taken as UTF-8.
    # @rbs (untyped) -> String
    def self.cut(value)
      text = value.to_s
      raw = [Encoding::BINARY, Encoding::US_ASCII].include?(text.encoding)
      text = text.encode(Encoding::UTF_8, invalid: :replace, undef: :replace) unless raw
      text.byteslice(0, MAX).force_encoding(Encoding::UTF_8).scrub("")
    end

    # @rbs (Job) -> void
    def initialize(job)
      @job = job
      @text = nil
      @next_change = -Float::INFINITY # by the clock of Timing
    end

    # Whether a new text is due.
    # @rbs () -> bool
    def changed? = @job.progress_text != @text && Timing.now >= @next_change

    # Returns the options for the next WORKING. The broker does not store the text, so each one repeats it.
    # @rbs () -> Array[String]
    def options
      if changed?
        @text = @job.progress_text
        @next_change = Timing.now + INTERVAL
      end
      @text ? ["PROGRESS", @text] : []
    end
  end
  private_constant :Progress
end

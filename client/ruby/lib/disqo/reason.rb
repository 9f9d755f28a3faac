# frozen_string_literal: true

require_relative "errors"

module Disqo
  # Reason says why a job has failed: the error on one line, by which the broker groups jobs, and then its backtrace.
  module Reason
    MAX = 8192            # bytes
    FIRST_LINE_MAX = 512  # bytes; as much as WAITJOB returns
    MESSAGE_MAX = MAX / 2 # bytes of a message that is too long for the first line; the rest is for the frames
    CAUSES_MAX = 4
    WRAPPER_FRAMES = 15   # of an error that has a cause, so that there is room for the cause

    class << self
      # A backtrace begins with the frames nearest the error, so a long one loses its end.
      def of(error)
        text = summary(error)
        whole = cut(text, MESSAGE_MAX) if text.bytesize > FIRST_LINE_MAX
        cut([first_line(error), *whole, *trace(error)].map(&:b).join("\n"), MAX)
      end

      def first_line(error) = cut(summary(error).gsub(/\r\n?|\n/, " "), FIRST_LINE_MAX)

      private

      def own?(error) = [Bury, Fail, Retry, TimedOut].any? { |kind| error.is_a?(kind) }

      def summary(error)
        own?(error) ? error.message.b : "#{error.class.to_s.b}: #{error.message.b}"
      rescue StandardError
        error.class.to_s # its message is broken
      end

      # Returns lines. If an error of this package only repeats its cause, as with Active Job, they begin at the cause.
      def trace(error)
        chain = Enumerator.produce(error) { |outer| outer.cause or raise StopIteration }.take(1 + CAUSES_MAX)
        chain.shift if own?(error) && error.cause && first_line(error) == first_line(error.cause)
        chain.flat_map do |link|
          frames = link.backtrace.to_a.map { |frame| "  #{frame}" }
          frames = [*frames.first(WRAPPER_FRAMES), "  ..."] if !link.equal?(chain.last) && frames.size > WRAPPER_FRAMES
          link.equal?(chain.first) ? frames : ["Caused by #{first_line(link)}", *frames]
        end
      end

      # Returns at most size bytes of valid UTF-8.
      def cut(text, size) = text.byteslice(0, size).force_encoding(Encoding::UTF_8).scrub("")
    end
  end
  private_constant :Reason
end

# frozen_string_literal: true

module Disqo
  # Outcome is how a job has ended. Its status is :done, :dead, or :gone if the job was deleted, has expired, or is not
  # known any more. A job that is done has a result, which is nil if the handler set none. A dead job has a reason,
  # which is the error without its backtrace.
  class Outcome
    attr_reader :status, :result, :reason

    # Takes the elements of the reply to WAITJOB WITHRESULT.
    # @api private
    def initialize(status, text)
      @status = status.to_sym
      text = text&.dup&.force_encoding(Encoding::UTF_8) # like a body, whatever the locale of this process is
      @result = (text if done?)
      @reason = (text.to_s.b[/.*/].force_encoding(Encoding::UTF_8) if dead?)
    end

    def done? = status == :done

    def dead? = status == :dead

    def gone? = status == :gone
  end
end

# frozen_string_literal: true

module Disqo
  # Log writes a worker's lines to a logger. Names and errors come from outside, so no line may contain a character
  # that starts another line or controls a terminal.
  class Log
    UNSAFE = /[\p{Cc}\u2028-\u202e\u2066-\u2069]/ # with the separators of lines, and changes of direction

    # Returns valid UTF-8, in which control characters and stray bytes are escaped as in Ruby's literals.
    # @rbs (untyped) -> String
    def self.text(value)
      valid = String.new(value.to_s, encoding: Encoding::UTF_8).scrub { |bytes| bytes.b.dump[1..-2] }
      valid.gsub(UNSAFE) { |character| character.dump[1..-2] }
    end

    # @rbs (Logger) -> void
    def initialize(logger)
      @logger = logger
    end

    # @rbs (String) -> void
    def info(line) = write(:info, line)

    # @rbs (String) -> void
    def warn(line) = write(:warn, line)

    # @rbs (String) -> void
    def error(line) = write(:error, line)

    private

    # A broken logger must neither hide the line nor keep a stop from giving jobs back.
    # @rbs (Symbol, String) -> void
    def write(level, line)
      @logger.public_send(level, Log.text(line))
    rescue StandardError => e
      $stderr.write("#{Log.text(line)} (the logger failed with #{e.class})\n")
    end
  end
  private_constant :Log
end

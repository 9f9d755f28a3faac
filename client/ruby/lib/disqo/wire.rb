# frozen_string_literal: true

require "io/wait"
require "redis"
require_relative "driver" if defined?(Redis::Connection::Ruby)

module Disqo
  # A wire is one socket, for one thread at a time. Its two classes hide what differs between the versions of the redis
  # gem. With a driver that does not show its socket, quiet? is false, which costs a PING.
  module Wire
    # Takes the options of Redis.new.
    # @rbs (**untyped) -> Base
    def self.for(**options) = Redis::VERSION.to_i < 5 ? Redis4.new(options) : Redis5.new(options)

    # What the versions share.
    class Base
      # @rbs (Hash[Symbol, untyped]) -> void
      def initialize(options)
        @redis = Redis.new(**options)
        @client = @redis._client
      end

      # Whether the socket is known to be open, with nothing to read. It does not wait.
      # @rbs () -> bool
      def quiet?
        io = socket&.to_io
        !io.nil? && !io.wait_readable(0)
      end

      # @rbs () -> void
      def close = @redis.close
    end

    # For version 4.8.
    class Redis4 < Base
      # A driver that the application has chosen stays.
      # @rbs (Hash[Symbol, untyped]) -> void
      def initialize(options)
        @own_driver = !options.key?(:driver) && defined?(Driver) &&
                      Redis::Connection.drivers.last == Redis::Connection::Ruby
        super(@own_driver ? options.merge(driver: Driver) : options)
      end

      # Sends the commands, and appends each reply to the list. So the list has the replies that came before an error.
      # @rbs (Array[Array[untyped]], Array[untyped]) -> void
      def exchange(commands, replies)
        together = @own_driver && commands.size > 1
        @client.process(together ? [] : commands) do
          @client.connection.write_all(commands) if together
          commands.size.times { replies << @client.read }
        end
      end

      # @rbs (Numeric) -> void
      def timeout=(seconds)
        @client.connection.timeout = seconds
        @client.connection.write_timeout = seconds if @client.connection.respond_to?(:write_timeout=)
      end

      private

      # @rbs () -> untyped
      def socket = (@client.connection.socket if @own_driver)
    end

    # For version 5.2 and later.
    class Redis5 < Base
      # Extends the gem's connection. A pipeline that breaks drops its replies, although LEAVING may be among them.
      module Recording
        # The list that gets each reply, if there is one.
        attr_writer :disqo_replies

        # @rbs (*untyped) -> untyped
        def read(...) = super.tap { |reply| @disqo_replies&.push(reply) }
      end

      # Sends the commands, and puts their replies into the empty list, also those that came before an error.
      # @rbs (Array[Array[untyped]], Array[untyped]) -> void
      def exchange(commands, replies)
        recorder = (recording_connection if commands.size > 1)
        recorder&.disqo_replies = replies
        replies.replace(@redis.pipelined(exception: false) { |batch| commands.each { |words| batch.call(*words) } })
      ensure
        recorder&.disqo_replies = nil
      end

      # @rbs (Numeric) -> void
      def timeout=(seconds)
        @client.read_timeout = @client.write_timeout = seconds
      end

      private

      # The gem has no method for it, or for its socket.
      # @rbs () -> untyped
      def connection = @client.instance_variable_get(:@raw_connection)

      # @rbs () -> Recording?
      def recording_connection
        raw = connection
        raw.is_a?(Recording) ? raw : raw&.extend(Recording)
      end

      # @rbs () -> untyped
      def socket
        io = %i[@io @io].reduce(connection) { |owner, name| owner&.instance_variable_get(name) }
        io if io.respond_to?(:to_io)
      end
    end
  end
  private_constant :Wire
end

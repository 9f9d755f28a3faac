# frozen_string_literal: true

require_relative "connection"

module Disqo
  # Node is one node of the cluster, with its idle connections. It is safe for concurrent use.
  class Node
    attr_reader :url, :options, :process_name

    # The ID of the node that must answer at a discovered address. It is nil for a configured address.
    attr_reader :id

    # The options are those of Redis.new. The nodes of a client share their process_name.
    def initialize(url, options, process_name, id: nil)
      @id = id
      @url = url
      @options = options
      @process_name = process_name
      @idle = {}
      @mutex = Mutex.new
    end

    def address = "#{url.host}:#{url.port}"

    # Runs commands as Connection#run does. Without certain, the commands may run twice. The block gets the replies and
    # the connection. If it returns true, no other command uses that connection until it is released.
    #
    # With on, it uses that connection if it is still open. The caller must have kept it in this way.
    def run(commands, limit, certain: false, within: nil, on: nil)
      connection = on&.ready?(certain) ? on : take(limit, certain)
      begin
        replies = connection.run(commands, within: within)
      rescue Unanswered => e
        raise if certain || e.cause.is_a?(Redis::TimeoutError)

        connection = reconnect(limit, e)
        replies = connection.run(commands, within: within)
      end
      release(connection) unless block_given? && yield(replies, connection)
      replies
    end

    def release(connection)
      @mutex.synchronize { idle(connection.limit, connection.pid) << connection } unless connection.closed?
    end

    def close
      @mutex.synchronize do
        # Closing a TLS connection of the parent process would end it there too.
        @idle[Process.pid]&.each_value { |connections| connections.each(&:close) }
        @idle.clear
      end
    end

    private

    # A child process must not use the connections of its parent.
    def idle(limit, pid = Process.pid) = (@idle[pid] ||= {})[limit] ||= []

    # If the connection that was used last has ended, the older ones are not worth a check, which may take time.
    def take(limit, certain)
      connection = @mutex.synchronize { idle(limit).pop } or return connect(limit)
      return connection if !connection.stale? && connection.ready?(certain)

      connection.close unless connection.closed?
      @mutex.synchronize { idle(limit).slice!(0..) }.each(&:close)
      connect(limit)
    end

    # The node may have restarted, or a load balancer may have cut the connection. If not, the first error counts,
    # because it says that the commands were sent.
    def reconnect(limit, error)
      take(limit, true)
    rescue Unreachable
      raise error, cause: error.cause
    end

    # A load balancer accepts a connection, and closes it if the node of its choice is down.
    def connect(limit)
      Connection.new(self, limit)
    rescue Unreachable => e
      closed = [Redis::ConnectionError, OpenSSL::SSL::SSLError, Errno::ECONNRESET].any? { e.cause.is_a?(_1) }
      raise unless closed || (e.cause.is_a?(Refused) && e.cause.leaving?)

      Connection.new(self, limit)
    end
  end
  private_constant :Node
end

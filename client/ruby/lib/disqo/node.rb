# frozen_string_literal: true

require_relative "connection"
require_relative "pool"

module Disqo
  # Node is one node of the cluster, with its connections. It is safe for concurrent use.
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
      @pools = {} # by the ID of a process
      @mutex = Mutex.new
    end

    def address = "#{url.host}:#{url.port}"

    # Runs commands as Connection#run does. Without certain, the commands may run twice. The block gets the replies and
    # the connection. If it returns true, no other command uses that connection until it is released.
    #
    # With on, it uses that connection if it is still open. The caller must have kept it in this way.
    # With patient, the call has no other address, so it waits for the end of a short pause between attempts to connect.
    def run(commands, limit, certain: false, patient: false, on: nil)
      connection = on&.ready?(certain) ? on : take(limit, certain, patient)
      begin
        replies = connection.run(commands, limit)
      rescue Unanswered => e
        raise if certain || e.cause.is_a?(Redis::TimeoutError)

        connection = reconnect(limit, e)
        replies = connection.run(commands, limit)
      end
      release(connection) unless block_given? && yield(replies, connection)
      replies
    end

    # Raises an Error unless the node answers within so many seconds. The connection stays for the next call.
    # @rbs (Numeric) -> void
    def probe(limit) = release(take(limit, true, true))

    def release(connection) = pool(connection.pid).release(connection)

    # Whether the last attempt to connect has timed out.
    # @rbs () -> bool
    def silent? = pool.silent?

    # Lets a load balancer choose another node: see Pool#start_over.
    # @rbs () -> void
    def start_over = pool.start_over

    def close = pool.close

    private

    # A child process must neither use nor close the connections of its parent.
    # @rbs (?Integer) -> Pool
    def pool(pid = Process.pid)
      @pools[pid] || @mutex.synchronize { @pools[pid] ||= Pool.new(address) { Connection.new(self) } }
    end

    # If the connection that was used last has ended, the older ones are not worth a check, which may take time.
    def take(limit, certain, patient)
      connection = connect(limit, patient)
      return connection if !connection.stale? && connection.ready?(certain)

      connection.close unless connection.closed?
      close
      connect(limit, patient)
    end

    # The node may have restarted, or a load balancer may have cut the connection. If not, the first error counts,
    # because it says that the commands were sent.
    def reconnect(limit, error)
      take(limit, true, false)
    rescue Unreachable
      raise error, cause: error.cause
    end

    # A load balancer accepts a connection, and closes it if the node of its choice is down.
    def connect(limit, patient)
      pool.take(limit, patient)
    rescue Unreachable => e
      closed = [Redis::ConnectionError, OpenSSL::SSL::SSLError, Errno::ECONNRESET].any? { e.cause.is_a?(_1) }
      raise unless closed || (e.cause.is_a?(Refused) && e.cause.stopping?)

      pool.take(limit, true)
    end
  end
  private_constant :Node
end

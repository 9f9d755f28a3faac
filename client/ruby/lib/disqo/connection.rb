# frozen_string_literal: true

require "openssl"
require "redis"
require "socket"
require_relative "errors"
require_relative "timing"
require_relative "wire"

module Disqo
  # Connection is a connection to a node, for one thread at a time.
  #
  # It is checked when it is new, and before it is used again. So an error after that means that the command was sent,
  # and one before that it was not. This works the same with all versions of the redis gem.
  class Connection
    CONNECT_TIMEOUT = 2 # seconds
    GREETING_LIMIT = 5  # seconds for each reply on a new connection
    FRESH = 1 # seconds after its last use in which a command that cannot be repeated needs no PING before it
    # Since redis 6, some errors of the gem redis-client pass through untranslated.
    BROKEN = [Redis::BaseError, SystemCallError, IOError, SocketError, OpenSSL::SSL::SSLError,
              *(RedisClient::Error if defined?(RedisClient::Error))].freeze

    LOGIN_ERRORS = %w[ERR WRONGPASS NOAUTH NOPERM DENIED].freeze
    IDLE = 5 # seconds without use after which a load balancer may have dropped a connection silently
    STALE = 30 # seconds without use after which a connection is not worth a PING
    PING_LIMIT = 0.5 # seconds after which a connection that does not answer is replaced
    CAPA = %w[CLIENT CAPA leaving].freeze # a node that stops then says which commands it has not executed
    private_constant :LOGIN_ERRORS, :IDLE, :STALE, :PING_LIMIT, :CAPA

    # The process that has made the connection.
    attr_reader :pid

    attr_reader :node, :opened_at

    def initialize(node)
      @node = node
      @limit = GREETING_LIMIT
      @named = false
      @closed = false
      @farewell = nil # the LEAVING with which the node has ended this connection
      @pinging = Mutex.new
      @pid = Process.pid
      @wire = Wire.for(connect_timeout: CONNECT_TIMEOUT, protocol: 2, **node.options, url: node.url.to_s,
                       reconnect_attempts: 0, read_timeout: @limit, write_timeout: @limit)
      greet
      @opened_at = Timing.now
    end

    # Sends the commands at once, and returns their replies. An error that the broker answered is a Refused among them.
    # The limit is how many seconds a reply may take.
    def run(commands, limit)
      self.limit = limit
      node.process_name.assign if !@named && commands.last.first == "GETJOB"
      name if !@named && node.process_name.text
      exchange(commands)
    rescue *BROKEN => e
      raise Unanswered, "#{node.address} did not reply, so the command may have been executed: #{e.message}"
    end

    # Whether the connection can be used again. With certain, the next command cannot be repeated.
    def ready?(certain)
      return false if @closed
      return true if idle_time < (certain ? FRESH : IDLE) && (!certain || @wire.quiet?)

      self.limit = PING_LIMIT
      exchange([["PING"]])
      !@closed
    rescue *BROKEN
      false
    end

    # Whether the connection has been idle for so long that a gateway may have forgotten it.
    # @rbs () -> bool
    def stale? = idle_time > STALE

    # Keeps a load balancer from closing a connection that holds a job. Several threads may call it.
    # @rbs () -> void
    def keep_alive
      @pinging.synchronize { exchange([["PING"]]) unless @closed } if Process.pid == @pid
    rescue *BROKEN
      nil # the next renewal tells whether the job is lost
    end

    # @rbs () -> bool
    def closed? = @closed

    def close
      @closed = true
      @wire.close
    end

    private

    # @rbs () -> Float
    def idle_time = [Timing.now - @used, Timing.wall - @used_by_wall].max

    # A node that turns a connection away answers with an error, and closes it. Other errors, such as NOPERM, say
    # nothing about the commands that follow.
    def greet
      identify if node.id
      reply = exchange([CAPA]).first
      return unless reply.is_a?(Refused)

      reject(reply) if reply.message.start_with?("DENIED", "LEAVING", "ERR max number of clients")
    rescue *BROKEN => e
      reject(Refused.new(e.message), e) # the gems differ in the class of error for a failed AUTH
    end

    # Behind a tunnel or a port mapping, a discovered address can lead to an unrelated broker.
    def identify
      reply = exchange([["HELLO"]]).first
      return if reply.is_a?(Array) && reply[1] == node.id

      reject(reply.is_a?(Refused) ? reply : Refused.new("node #{node.id} is not the one that answers there"))
    end

    # Only a configured address can prove the login wrong.
    def reject(error, cause = error)
      close
      raise error if node.id.nil? && LOGIN_ERRORS.include?(error.code) && error.permanent?

      raise Unreachable, "#{node.address} cannot be reached: #{error.message}", cause: cause
    end

    # Names a worker's connection host:pid:program, unless the user has named it. The broker shows that name as the
    # worker of a job. A refusal is no error: CLIENT may be disabled, and a worker needs no name to work.
    def name
      reply = exchange([%w[CLIENT GETNAME]]).first
      reply ||= exchange([["CLIENT", "SETNAME", node.process_name.text]]).first
      @named = !reply.is_a?(Refused) || reply.permanent?
    end

    # @rbs (Numeric) -> void
    def limit=(seconds)
      @wire.timeout = @limit = seconds unless @closed || seconds == @limit
    end

    # An error or an interrupt, such as that of Timeout, may leave a reply unread. So it ends the connection.
    # @rbs (Array[Array[untyped]]) -> Array[untyped]
    def exchange(commands)
      replies = replies_to(commands)
    ensure
      lose if replies.nil? || @farewell
    end

    # @rbs () -> void
    def lose
      return if @closed

      close
      node.release(self)
    end

    # The LEAVING of a node that stops may have come unasked. It also answers the commands that have no reply.
    # @rbs (Array[Array[untyped]]) -> Array[untyped]
    def replies_to(commands)
      replies = []
      begin
        @wire.exchange(commands, replies) unless @farewell
      rescue *BROKEN => e
        raise if e.is_a?(Redis::TimeoutError) || !stopping?(replies.last)
      end
      replies.map! { |reply| reply.is_a?(StandardError) ? refused(reply) : reply }
      @used = Timing.now
      @used_by_wall = Timing.wall
      @farewell ? replies.fill(@farewell, replies.size...commands.size) : replies
    end

    # @rbs (StandardError) -> Refused
    def refused(reply)
      error = Refused.new(String.new(reply.message, encoding: Encoding::UTF_8).scrub) # it may quote a queue's name
      @farewell = error if error.stopping?
      error
    end

    # @rbs (untyped) -> bool
    def stopping?(reply) = reply.is_a?(StandardError) && Refused.new(reply.message).stopping?
  end
  private_constant :Connection
end

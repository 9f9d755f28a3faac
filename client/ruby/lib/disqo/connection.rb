# frozen_string_literal: true

require "openssl"
require "redis"
require "socket"
require_relative "errors"
require_relative "timing"

module Disqo
  # Connection is a connection to a node, for one thread at a time.
  #
  # It is checked with PING when it is new or was idle. So an error after that means that the command was sent, and one
  # before that it was not. This works the same with all versions of the redis gem.
  class Connection
    CONNECT_TIMEOUT = 2
    FRESH = 0.1 # seconds after its last use in which a connection is usually not checked
    # Since redis 6, some errors of the gem redis-client pass through untranslated.
    BROKEN = [Redis::BaseError, SystemCallError, IOError, SocketError, OpenSSL::SSL::SSLError,
              *(RedisClient::Error if defined?(RedisClient::Error))].freeze

    ASK_AGAIN = 60 # seconds for which GETJOB leaves out an option that was refused
    LOGIN_ERRORS = %w[ERR WRONGPASS NOAUTH NOPERM DENIED].freeze
    private_constant :ASK_AGAIN, :LOGIN_ERRORS

    attr_reader :node, :limit, :runs # how often run was called

    # The limit is how many seconds a reply may take.
    def initialize(node, limit)
      @node = node
      @limit = limit
      @runs = 0
      @unknown = {} # options of GETJOB that the node has refused, and when they are tried again
      @named = false
      @redis = Redis.new(connect_timeout: CONNECT_TIMEOUT, protocol: 2, **node.options, url: node.url.to_s,
                         reconnect_attempts: 0, read_timeout: limit, write_timeout: limit)
      greet
    end

    # Sends the commands at once, and returns their replies. An error that the broker answered is a Refused among them.
    def run(commands)
      @runs += 1
      node.process_name.assign if commands.first.first == "GETJOB"
      name if !@named && node.process_name.text
      dispatch(commands)
    rescue *BROKEN => e
      close
      raise Unanswered, "#{node.address} did not reply, so the command may have been executed: #{e.message}"
    end

    # Whether the connection can be used again. With certain, even one that was just used is checked.
    def ready?(certain)
      return true if !certain && Timing.now - @used < FRESH

      exchange([["PING"]])
      true
    rescue Redis::TimeoutError => e
      close
      raise Unreachable, "#{node.address} does not reply: #{e.message}"
    rescue *BROKEN
      close
      false
    end

    def close
      @redis.close
    end

    private

    # A node that turns a connection away answers with an error, and closes it. Other errors of PING, such as NOPERM,
    # say nothing about the commands that follow.
    def greet
      return identify if node.id

      reply = exchange([["PING"]]).first
      reject(reply) if reply.is_a?(Refused) && reply.message.start_with?("DENIED", "ERR max number of clients")
    rescue *BROKEN => e
      reject(Refused.new(e.message)) # the gems differ in the class of error for a failed AUTH
    end

    # Behind a tunnel or a port mapping, a discovered address can lead to an unrelated broker.
    def identify
      reply = exchange([["HELLO"]]).first
      return if reply.is_a?(Array) && reply[1] == node.id

      reject(reply.is_a?(Refused) ? reply : Refused.new("node #{node.id} is not the one that answers there"))
    end

    # Only a configured address can prove the login wrong.
    def reject(error)
      close
      raise error if node.id.nil? && LOGIN_ERRORS.include?(error.code) && error.permanent?

      raise Unreachable, "#{node.address} cannot be reached: #{error.message}"
    end

    # Names a worker's connection host:pid:program, unless the user has named it. The broker shows that name as the
    # worker of a job. A refusal is no error: CLIENT may be disabled, and a worker needs no name to work.
    def name
      reply = exchange([%w[CLIENT GETNAME]]).first
      reply ||= exchange([["CLIENT", "SETNAME", node.process_name.text]]).first
      @named = !reply.is_a?(Refused) || reply.permanent?
    end

    # @rbs (Array[Array[untyped]]) -> Array[untyped]
    def dispatch(commands)
      words = commands.first
      return get(words) if words.first(2) == %w[GETJOB WITHTRIES]

      words.values_at(0, -1) == %w[SHOW LOCAL] ? show(words) : exchange(commands)
    end

    # Disqo 0.4 does not know LOCAL, and covers one node without it.
    # @rbs (Array[untyped]) -> Array[untyped]
    def show(words)
      reply = exchange([words]).first
      reply.is_a?(Refused) && reply.code == "ERR" ? exchange([words[..-2]]) : [reply]
    end

    # Disqo 0.2 does not know WITHTRIES, 0.3 WITHKICKS, and 0.4 WITHCRASHES. The old node may be the leader behind this
    # one, so its upgrade need not end the connection.
    def get(words)
      @unknown.delete_if { |_, time| time < Timing.now }
      options = words.take_while { |word| word != "FROM" }
      loop do
        reply = exchange([(options - @unknown.keys) + words.drop(options.size)]).first
        option = reply.message[/syntax error: '(WITHTRIES|WITHKICKS|WITHCRASHES)'/, 1] if reply.is_a?(Refused)
        return [reply] if option.nil? || @unknown.key?(option)

        @unknown[option] = Timing.now + ASK_AGAIN
      end
    end

    def exchange(commands)
      replies = replies(commands).map { |reply| reply.is_a?(StandardError) ? Refused.new(reply.message) : reply }
      @used = Timing.now
      replies
    end

    if Redis::VERSION.to_i < 5
      def replies(commands)
        client = @redis._client
        client.process(commands) { Array.new(commands.size) { client.read } }
      end
    else
      def replies(commands)
        @redis.pipelined(exception: false) { |pipeline| commands.each { |words| pipeline.call(*words) } }
      end
    end
  end
end

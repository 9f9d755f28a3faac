# frozen_string_literal: true

require "uri"
require_relative "node"

module Disqo
  # Nodes is the list of the cluster's nodes, in the order in which they are tried. It is safe for concurrent use.
  class Nodes
    DEFAULT_PORT = 7711
    LONGEST_PAUSE = 10 # seconds until a lost node is tried again
    NEWS_AGAIN = 8     # failures in a row after which there is another line in the log
    LIST_LIMIT = 1     # seconds for the reply to HELLO
    LIST_AGAIN = 10    # seconds until the next one: nodes are added and replaced while a client runs

    # What is known about a node: failures in a row, when it may be used again, and when it is asked for the others.
    # That is 0 if it failed or was never used.
    State = Struct.new(:node, :failures, :not_before, :list_at)

    # Takes what Client.new takes.
    def initialize(urls, options)
      @options = options
      @process_name = ProcessName.new
      @mutex = Mutex.new
      @states = []
      urls.split(",").each do |text|
        url = URI(text.include?("://") ? text.strip : "disqo://#{text.strip}")
        raise ArgumentError, "no host in the address #{text.inspect}" if url.host.to_s.empty?

        @first ||= url
        add(url.hostname, url.port || DEFAULT_PORT)
      end
      raise ArgumentError, "no address of a node" if @states.empty?

      @given = @states.map(&:node)
    end

    # The nodes that may be used now. If there are none, the one whose turn is next.
    def usable
      @mutex.synchronize do
        now = Timing.now
        usable = @states.select { |s| s.not_before <= now }
        usable = [@states.min_by(&:not_before)] if usable.empty?
        usable.map(&:node)
      end
    end

    # All nodes: first those that may be used now, then the others as a last resort, because one may be back.
    def ranked
      @mutex.synchronize do
        now = Timing.now
        usable, paused = @states.partition { |s| s.not_before <= now }
        (usable + paused.sort_by(&:not_before)).map(&:node)
      end
    end

    # Notes that a node did not answer, and moves it to the end. Returns whether that is news.
    def lost(node)
      @mutex.synchronize do
        state = state(node)
        return false if state.nil? || state.not_before > Timing.now # another thread has removed or noted it

        news = (state.failures % NEWS_AGAIN).zero?
        state.failures += 1
        state.not_before = Timing.now + Timing.pause(state.failures, LONGEST_PAUSE)
        state.list_at = 0
        @states.push(@states.delete(state))
        news
      end
    end

    # Notes that a node works. From time to time, asks it for the others.
    def answered(node)
      due = @mutex.synchronize do
        next unless (state = state(node))

        state.failures = 0
        state.not_before = 0
        state.list_at = Timing.now + LIST_AGAIN if state.list_at <= Timing.now
      end
      list(node) if due
    end

    def size = @mutex.synchronize { @states.size }

    def close = @mutex.synchronize { @states.each { |s| s.node.close } }

    private

    def state(node) = @states.find { |s| s.node.equal?(node) }

    # HELLO answers 1, the node's own id, then id, host, port and priority of each node.
    def list(node)
      reply = node.run([["HELLO"]], LIST_LIMIT).first
      return if reply.is_a?(Refused)

      @mutex.synchronize { keep(reply.drop(2).filter_map { |_, host, port| add(host, port.to_i) unless host.empty? }) }
    rescue Error
      nil # it is asked again later
    end

    # Removes the nodes that HELLO has not named, unless they work or the user gave them.
    def keep(named)
      gone, @states = @states.partition { |s| s.list_at.zero? && !named.include?(s.node) && !@given.include?(s.node) }
      gone.each { |s| s.node.close }
    end

    # Adds a node if it is not in the list, and returns it.
    def add(host, port)
      url = @first.dup
      url.scheme = %w[disqos rediss].include?(@first.scheme) ? "rediss" : "redis"
      url.hostname = host
      url.port = port
      @states << State.new(Node.new(url, @options, @process_name), 0, 0, 0) if @states.none? { _1.node.url == url }
      @states.find { _1.node.url == url }.node
    end
  end
end

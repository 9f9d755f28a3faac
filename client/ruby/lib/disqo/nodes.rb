# frozen_string_literal: true

require_relative "addresses"
require_relative "errand"
require_relative "node"
require_relative "ranks"

module Disqo
  # Nodes is the list of the cluster's nodes, in the order in which they are tried. It is safe for concurrent use.
  #
  # A node is in doubt if it has timed out, or was discovered and has never answered. It gets no command until it has
  # answered a probe. Probes run in threads, so calls do not wait for one frozen or unreachable node after another.
  class Nodes
    DEFAULT_PORT = 7711
    LONGEST_PAUSE = 3  # seconds until a lost node is tried again, so that its clients return soon after a fault
    NEWS_AGAIN = 32    # failures in a row after which there is another line in the log
    LIST_LIMIT = 1     # seconds for the reply to HELLO
    LIST_AGAIN = 10    # seconds until the next one: nodes are added and replaced while a client runs
    PROBE_LIMIT = 2    # seconds for the reply to a probe
    PROBE_POLL = 0.01  # seconds between two looks at the running probes
    FIRST_PROBE_WAIT = 0.1 # seconds for which a call with spread waits for the first answer of its best node
    HELLO = %w[HELLO].freeze
    private_constant :PROBE_LIMIT, :PROBE_POLL, :FIRST_PROBE_WAIT, :HELLO

    # What is known about a node: failures in a row, when it may be used again, when it is asked for the others,
    # whether it is in doubt, and the thread of its last probe.
    State = Struct.new(:node, :failures, :not_before, :list_at, :in_doubt, :probe)

    # Takes what Client.new takes.
    def initialize(urls, options, logger, discover:, spread:)
      @addresses = Addresses.new(urls, options, DEFAULT_PORT)
      @discover = discover && @addresses.discover?
      @ranks = (Ranks.new if @addresses.spread? || spread)
      @met = !@discover # whether a client with spread has asked for its first list
      @logger = logger
      @mutex = Mutex.new
      @states = @addresses.configured.map { |node| State.new(node, 0, 0, 0, false) }
    end

    # @rbs () -> bool
    def spread? = !@ranks.nil?

    # @rbs () -> Integer
    def size = @states.size

    # The nodes that may be used now. If there are none, the one whose turn is next.
    def usable
      @mutex.synchronize { (ready.empty? ? ranking.first(1) : ready).map(&:node) }
    end

    # Whether a node may be used now.
    def ready?(node) = @mutex.synchronize { ready.any? { |s| s.node.equal?(node) } }

    # Whether the node is the only configured one that a call has not tried.
    # @rbs (Node, Array[Node]) -> bool
    def last_configured?(node, tried) = @addresses.configured - tried == [node]

    # All nodes: first those that may be used now, then the others as a last resort, because one may be back.
    def ranked = @mutex.synchronize { ranking.map(&:node) }

    # Yields the nodes that a call should try, until the block breaks off. It yields none if all stay in doubt.
    def each_candidate(&block)
      approach if @ranks
      first = @mutex.synchronize { favorite }
      yield first.node if first
      states = @mutex.synchronize { trusted }
      states.each { |s| yield s.node unless s.in_doubt || s.equal?(first) }
      each_probed(@mutex.synchronize { last_resorts(states) }, &block)
    end

    # The node that a call should try first, or nil if all are in doubt.
    # @rbs () -> Node?
    def first_candidate
      approach if @ranks
      @mutex.synchronize { (favorite || trusted.first)&.node }
    end

    # Notes that a node has failed, and moves it to the end. It is silent if it timed out. Returns whether that is news.
    def lost(node, silent: false)
      @mutex.synchronize do
        state = state(node) or return false
        noted = state.not_before > Timing.now && (state.in_doubt || !silent) # by another thread
        return false if noted

        news = (state.failures % NEWS_AGAIN).zero?
        state.failures += 1
        state.not_before = Timing.now + (silent ? LONGEST_PAUSE : Timing.pause(state.failures, LONGEST_PAUSE))
        state.list_at = 0
        state.in_doubt ||= silent
        node.close if silent # each idle connection would time out too
        @states.push(@states.delete(state))
        news
      end
    end

    # Notes that a node works. From time to time, asks it for the others.
    # With ask: false, that is left to the errands of a later call.
    def answered(node, ask: true)
      due = @mutex.synchronize do
        next unless (state = state(node))

        state.failures = 0
        state.not_before = 0
        state.in_doubt = false
        state.list_at <= Timing.now
      end
      return unless due

      refresh(node) { hello(node) } if ask || !@discover
    end

    # Returns the HELLO that asks this node for the others, if that is due.
    # @rbs (Node) -> Array[Errand]
    def errands(node)
      return [] unless @discover && @mutex.synchronize { due_state(node) }

      [Errand.new(HELLO, ->(reply) { refresh(node) { reply } })]
    end

    def close = @mutex.synchronize { @states.each { |s| s.node.close } }

    private

    def state(node) = @states.find { |s| s.node.equal?(node) }

    # The states of the nodes that may be used now, the best first.
    def ready
      now = Timing.now
      states = @states.select { |s| s.not_before <= now && !s.in_doubt }
      @ranks ? states.sort_by { |s| @ranks.of(s.node) } : states.partition { |s| s.node.id.nil? }.flatten(1)
    end

    # While no node has failed, the best one is known without a ranking.
    def favorite
      return unless @states.all? { |s| s.failures.zero? }

      @ranks ? ready.first : @states.find { |s| s.node.id.nil? }
    end

    # With spread: learns the list before the first command, and probes the best node if it has never answered. A call
    # waits only a moment for that, because the address may be unreachable.
    # @rbs () -> void
    def approach
      unless @met
        @met = true
        node = usable.first
        list(node, hello(node))
      end
      @mutex.synchronize { untried_favorite&.then { |s| start_probe(s) } }&.join(FIRST_PROBE_WAIT)
    end

    # @rbs () -> State?
    def untried_favorite
      untried = @states.select { |s| s.in_doubt && s.failures.zero? && @ranks.serves?(s.node) }
      best = untried.min_by { |s| @ranks.of(s.node) } or return
      present = ready.first
      best unless present && @ranks.of(present.node) <= @ranks.of(best.node)
    end

    # With spread: closes the idle connections to the nodes that the client has left. An avoided node keeps them.
    # @rbs (Node) -> void
    def close_idle(used)
      @mutex.synchronize do
        left = @states.select { |s| [s.list_at, s.not_before].max <= Timing.now && !s.node.equal?(used) }
        (left - ready.first(1)).each { |s| s.node.close }
      end
    end

    # Returns the states of the nodes that are not in doubt, the best first. It starts the probes that are due.
    def trusted
      @states.each { |s| start_probe(s) if s.in_doubt && s.failures.positive? && s.not_before <= Timing.now }
      ranking.reject(&:in_doubt)
    end

    def ranking = ready | @states.sort_by(&:not_before)

    # Starts probes of the nodes that are left for a call, and returns their states. An address that has just timed out
    # is among them, because a load balancer may choose another node. If a node has answered, no failed one is awaited.
    def last_resorts(tried)
      rest = @states - tried.reject(&:in_doubt)
      rest.select! { |s| s.failures.zero? } if tried.any? { |s| s.failures.zero? }
      rest.each { |s| start_probe(s) }
    end

    # Yields each node as soon as it has answered its probe.
    def each_probed(states)
      probes = states.map { |s| [s, s.probe] }
      until probes.empty?
        probes.first.last.join(PROBE_POLL)
        probes, ended = probes.partition { |_, thread| thread.alive? }
        ended.map(&:first).each { |s| yield s.node unless s.in_doubt }
      end
    end

    # The thread ends with the limit of its probe. After a fork, it is not alive in the child.
    def start_probe(state)
      state.probe = Thread.new { probe(state) } unless state.probe&.alive?
    end

    def probe(state)
      return @mutex.synchronize { state.in_doubt = false } if answers?(state.node)

      lost(state.node)
      return unless @ranks && state.failures == 1

      @logger.warn("disqo: the listed node #{state.node.address} does not answer, so another one is used")
    end

    def answers?(node)
      node.probe(PROBE_LIMIT)
      true
    rescue Error => e
      e.is_a?(Refused) # a wrong login, which the next call reports
    end

    # Returns the node's state if it is time to ask it for the others.
    # @rbs (Node) -> State?
    def due_state(node) = state(node)&.then { |s| s if s.list_at <= Timing.now }

    # Takes the node's list, unless another thread has just done so. The block returns the reply to HELLO.
    # @rbs (Node) { () -> untyped } -> void
    def refresh(node)
      return unless @mutex.synchronize { due_state(node)&.tap { |s| s.list_at = Timing.now + LIST_AGAIN } }

      list(node, yield) if @discover
      close_idle(node) if @ranks
    end

    # @rbs (Node) -> untyped
    def hello(node)
      node.run([HELLO], LIST_LIMIT).first
    rescue Error
      nil # it is asked again later
    end

    # HELLO answers 1, the node's own id, then id, host, port and priority of each node.
    def list(node, reply)
      return unless reply.is_a?(Array)

      named = reply.drop(2).filter_map { |id, host, port| @addresses.discovered(id, host, port.to_i) }
      @mutex.synchronize do
        named << node if @ranks && state(node) # it may list itself by an address that this client cannot reach
        keep(named)
        @ranks&.relist(reply[1], reply.drop(2), @states.map(&:node))
      end
    end

    # Replaces the discovered nodes. Those that were known before keep their states and connections.
    def keep(named)
      @states, gone = @states.partition { |s| s.node.id.nil? || named.any? { |node| same?(node, s.node) } }
      gone.each { |s| s.node.close }
      named.each { |node| @states << State.new(node, 0, 0, 0, true) if @states.none? { |s| same?(node, s.node) } }
    end

    def same?(one, other) = one.id == other.id && one.url == other.url
  end
  private_constant :Nodes
end

# frozen_string_literal: true

require_relative "errors"
require_relative "timing"

module Disqo
  # Router sends commands to the nodes, and applies the table of errors in the client contract. It returns errors as
  # replies instead of raising them. A limit is the time in seconds for one node's reply.
  class Router
    LONGEST_PAUSE = 1 # seconds before a command is repeated
    UNASKED = Unreachable.new.freeze # stands for a reply until a node has been asked

    # @rbs (Nodes, Settings, Logger) -> void
    def initialize(nodes, settings, logger)
      @nodes = nodes
      @settings = settings
      @logger = logger
    end

    # Returns a reply for each command. With repeat, a command may run twice. Commands that a healthy node could not
    # take yet are sent again within so many seconds. The block is that of Node#run.
    # @rbs (Array[Array[untyped]], Numeric, ?repeat: bool, ?within: Numeric) -> Array[untyped]
    def run(commands, limit, repeat: true, within: 0, &block)
      over = Timing.now + within
      results = Array.new(commands.size, UNASKED)
      pending = Array.new(commands.size) { |i| i }
      round = 0
      loop do
        pending = try_nodes(commands, pending, results, limit, repeat, &block)
        break if pending.empty? || Timing.now >= over

        sleep(Timing.pause(round += 1, LONGEST_PAUSE))
      end
      results.map! { |reply| reply.equal?(UNASKED) ? silence : reply }
    end

    # Returns the reply of the first node that takes a command, which the block makes anew for each node.
    # @rbs (Numeric) { () -> Array[untyped] } -> untyped
    def first_reply(limit)
      reply = silence
      @nodes.each_candidate do |node|
        reply = ask(node, [yield], limit).first
        break unless try_next?(reply, true)
      end
      reply
    end

    # Sends the commands to one node, and notes whether it works. The block and on are those of Node#run.
    # @rbs (Node, Array[Array[untyped]], Numeric, ?certain: bool, ?tried: Array[Node], ?on: Connection?)
    #   -> Array[untyped]
    def ask(node, commands, limit, certain: false, tried: [], on: nil, &block)
      started = Timing.now
      adding = commands.last.first == "ADDJOB"
      patient = tried.size + 1 >= @nodes.size
      replies = if adding
                  run_with_errands(node, commands, limit, certain, patient)
                else
                  node.run(commands, limit, certain: certain, patient: patient, on: on, &block)
                end
      repeat_at_balancer(node, commands, replies, limit, certain, tried, &block) if replies.any?(Refused)
      if replies.all? { |reply| reply.is_a?(Refused) && reply.elsewhere? }
        raise Unreachable, "#{node.address}: #{replies.first.message}"
      end

      @nodes.answered(node, ask: !adding)
      replies
    rescue Error => e
      silent = !replies && (e.is_a?(Unanswered) ? Timing.now - started >= limit : node.silent?)
      broke_once = certain && e.is_a?(Unanswered) && !silent # the next call reconnects to the same address
      avoid(node, e, silent) unless broke_once || e.is_a?(Refused)
      Array.new(commands.size, e)
    end

    # Yields the reply of one node after another, beginning with the preferred one unless it is avoided.
    # @rbs (Node, Array[untyped], Numeric) { (untyped, Node) -> void } -> void
    def each_reply(preferred, words, limit)
      asked = preferred if @nodes.ready?(preferred)
      yield ask(asked, [words], limit).first, asked if asked
      @nodes.each_candidate { |node| yield ask(node, [words], limit).first, node unless node.equal?(asked) }
    end

    # Sends a command about a job, first to the node that has delivered it.
    # @rbs (Node, Array[untyped], Numeric) -> untyped
    def tell(origin, words, limit)
      errors = []
      each_reply(origin, words, limit) do |reply|
        return reply if final?(reply)

        errors << reply
      end
      errors.grep(Refused).first || errors.first || silence
    end

    private

    # The errands go first, so that the reply to an ADDJOB never depends on a later one.
    # @rbs (Node, Array[Array[untyped]], Numeric, bool, bool) -> Array[untyped]
    def run_with_errands(node, commands, limit, certain, patient)
      errands = @nodes.errands(node) + @settings.errands
      replies = node.run(errands.map(&:words) + commands, limit, certain: certain, patient: patient)
      errands.each { |errand| errand.on_reply.call(replies.shift) }
      replies
    end

    # The address may be a load balancer, which chooses another node for a new connection. So the commands that its node
    # has sent away are sent once more, and their replies are replaced.
    # @rbs (Node, Array[Array[untyped]], Array[untyped], Numeric, bool, Array[Node]) -> void
    def repeat_at_balancer(node, commands, replies, limit, certain, tried, &block)
      left = replies.each_index.select { |i| replies[i].is_a?(Refused) && replies[i].elsewhere? }
      stops = left.any? { |i| replies[i].stopping? }
      return unless left.any? && @nodes.last_configured?(node, stops ? tried : [])

      stops ? node.close : node.start_over
      again = run_again(node, left.map { |i| commands[i] }, limit, certain, &block)
      again.zip(left) { |reply, i| replies[i] = reply }
    end

    # An error concerns only these commands. If the address cannot be reached, their earlier replies hold.
    # @rbs (Node, Array[Array[untyped]], Numeric, bool) -> Array[untyped]
    def run_again(node, commands, limit, certain, &block)
      node.run(commands, limit, certain: certain, patient: true, &block)
    rescue Unreachable
      []
    rescue Error => e
      Array.new(commands.size, e)
    end

    # @rbs () -> Unreachable
    def silence = Unreachable.new("no node answers: #{@nodes.ranked.map(&:address).join(', ')}")

    # @rbs (untyped) -> bool
    def final?(reply) = reply.is_a?(Refused) ? !reply.full? : !reply.is_a?(Error)

    # Each node gets the pending commands that no earlier one has taken. Returns those that are worth another round.
    # @rbs (Array[Array[untyped]], Array[Integer], Array[untyped], Numeric, bool) -> Array[Integer]
    def try_nodes(commands, pending, results, limit, repeat, &block)
      return pending if pending.empty?

      again = []
      tried = []
      @nodes.each_candidate do |node|
        answers = ask(node, pending.map { |i| commands[i] }, limit, certain: !repeat, tried: tried, &block)
        if answers.none?(Error)
          pending.each_with_index { |i, at| results[i] = answers[at] }
          return []
        end
        tried << node
        replies = pending.zip(answers)
        replies.each { |i, reply| results[i] = reply unless says_less?(reply, results[i]) }
        again.concat(replies.filter_map { |i, reply| i if repeat_here?(reply, repeat) })
        pending = replies.filter_map { |i, reply| i if try_next?(reply, repeat) }
        break if pending.empty?
      end
      pending & again
    end

    # A later error must not hide that the command may have been executed, or why a node refused it.
    # @rbs (untyped, untyped) -> bool
    def says_less?(reply, earlier)
      return reply.is_a?(Error) && !uncertain?(reply) if uncertain?(earlier)

      reply.is_a?(Unreachable) && earlier.is_a?(Refused)
    end

    # @rbs (untyped) -> bool
    def uncertain?(reply) = reply.is_a?(Refused) ? reply.uncertain? : reply.is_a?(Unanswered)

    # @rbs (untyped, bool) -> bool
    def repeat_here?(reply, repeat)
      return false unless reply.is_a?(Refused)

      reply.uncertain? ? repeat : reply.again?
    end

    # @rbs (untyped, bool) -> bool?
    def try_next?(reply, repeat)
      case reply
      when Unreachable then true
      when Unanswered then repeat
      when Refused then reply.elsewhere? || reply.full? || repeat_here?(reply, repeat)
      end
    end

    # @rbs (Node, Error, bool) -> void
    def avoid(node, error, silent)
      @logger.warn("disqo: a node is not used for a moment: #{error.message}") if @nodes.lost(node, silent: silent)
    end
  end
  private_constant :Router
end

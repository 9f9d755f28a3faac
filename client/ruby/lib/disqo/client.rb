# frozen_string_literal: true

require "logger"
require_relative "job"
require_relative "nodes"
require_relative "outcome"
require_relative "settings"

module Disqo
  # Client adds jobs, and runs other commands. It connects when it is first used, changes to another node of the cluster
  # when one is gone, and is safe for concurrent use.
  class Client
    ANSWER_LIMIT = 5 # seconds for a reply, after what the broker itself may wait
    WAIT_LIMIT = 5   # seconds that one WAITJOB waits; a node that hangs is noticed only after them
    private_constant :WAIT_LIMIT

    attr_reader :logger

    # Takes the address of one or more nodes, with commas between them: disqo://user:password@host:7711,host:7711. User,
    # password and TLS (disqos://) are those of the first one. The other options are those of Redis.new.
    def initialize(url = ENV.fetch("DISQO_URL", "disqo://127.0.0.1:7711"), logger: Logger.new($stderr), **redis)
      @url = url
      @nodes = Nodes.new(url, redis)
      @logger = logger
      @settings = Settings.new(self)
    end

    # Adds a job, and returns its id. The options are those of ADDJOB, with times in seconds:
    #
    #   client.add("mail", body, delay: 60, retry: 30, ttl: 3600, priority: 10, maxtries: 5, backoff: [1, 600])
    #
    # The others are maxlen, replicate, sync, and async: true. The timeout is how long the broker tries to get copies.
    #
    # Without a ttl, the job exists after its delay for the TTL of its queue (QSET), or a day. With keep, the broker
    # keeps it for so long after its end, with its outcome and result, for wait.
    #
    # A group is a key of 1 to 512 bytes, for example of a customer. QSET says whether the groups of a queue take turns,
    # keep their order, or have limits.
    #
    # With followup: true, the job continues work that was accepted earlier, so no quota refuses it.
    #
    # With unique: key, nothing is added while the queue has a job with this key, and the id is that of this job. The
    # key stays taken for the time unique_for, even if the job is done by then.
    #
    # Raises Refused if the broker does not take the job, and Unanswered if the reply was lost: then the job may have
    # been added. With repeat: true, another node is asked instead, so the job may be added twice. With a key, another
    # node is always asked, and the job is added once.
    def add(queue, body, **options) = add_all(queue, [body], **options).first

    # Adds several jobs in one round trip, and returns their ids.
    def add_all(queue, bodies, timeout: 5, unique: nil, unique_for: nil, repeat: !unique.nil?, **options)
      raise ArgumentError, "unique is for one job: use add for each" if unique && bodies.size > 1

      options = options.merge(unique: unique, unique_for: unique_for)
      ids = add_each(bodies.map { |body| [queue, body, options] }, timeout: timeout, repeat: repeat)
      error = ids.grep(Unanswered).first || ids.grep(Error).first or return ids
      error.ids = ids.map { |id| id unless id.is_a?(Error) } if error.is_a?(Refused)
      raise error
    end

    # Adds different jobs in one round trip. Each is an array of queue, body and options. Returns for each job its id,
    # or the Error that add would raise.
    def add_each(jobs, timeout: 5, repeat: false)
      raise ArgumentError, "the timeout must be positive" unless timeout.positive?

      commands = jobs.map { |queue, body, options| addjob(queue, body, timeout, **options.to_h) }
      run(commands, limit: timeout + ANSWER_LIMIT, repeat: repeat).zip(jobs).map do |result, (queue, body, options)|
        next result unless result.is_a?(Refused) && result.old_node? && options.to_h[:followup]

        warn_of_old_node
        add_each([[queue, body, options.except(:followup)]], timeout: timeout, repeat: repeat).first
      end
    end

    # Waits until the job with this id has ended, and returns its Outcome. It changes to another node if one is lost,
    # and outlasts outages. Add the job with keep: otherwise it is gone if it ends while no node knows of the wait.
    #
    # After the timeout in seconds, it returns nil, or raises the Error of the nodes if none answers.
    def wait(id, timeout: nil)
      over = Timing.now + (timeout || Float::INFINITY).to_f
      failures = 0
      loop do
        reply = waitjob(id, over)
        return Outcome.new(*reply) if reply.is_a?(Array)
        return value(reply) if Timing.now >= over

        failures = reply ? failures + 1 : 0
        sleep((over - Timing.now).clamp(0, Timing.pause(failures, WAIT_LIMIT))) if reply
      end
    end

    # Runs any command that does not wait. If a node does not reply, the next one is asked, so it may run twice.
    def call(*words) = value(run([words], limit: ANSWER_LIMIT, repeat: true).first)

    # Returns what QSET has set for a queue, by the names of QGET. It may be five seconds old.
    def settings(queue) = @settings.of(queue.to_s)

    # Waits for a job of one of the queues, the first ones first. Returns nil if there is none within the timeout.
    #
    # A held job returns to its queue when its connection ends. So nothing else uses that connection until release.
    def get(*queues, timeout: 2, held: false)
      job = nil
      words = ["GETJOB", "WITHTRIES", "TIMEOUT", (timeout * 1000).ceil, "WITHCOUNTERS", "WITHTOKEN", "WITHKICKS"]
      words << "HELD" if held
      replies = run([[*words, "FROM", *queues]], limit: timeout + ANSWER_LIMIT, repeat: true) do |(rows), connection|
        job = Job.new(connection, *rows.first).tap { |got| got.client = self } if rows.is_a?(Array)
        held && job
      end
      value(replies.first) && job
    end

    # Call it once at the end of a held job.
    def release(job) = job.node.release(job.connection)

    # Runs ACKJOB, NACK, BURY or WORKING for a job, at the node that delivered it. If that is gone or has lost the job,
    # others are asked.
    def tell(job, command, *options)
      words = [command, job.delivery, *options]
      raise Unreachable, "#{job.node.address} was lost" unless @nodes.usable.include?(job.node)

      reply = ask(job.node, [words], ANSWER_LIMIT).first
    rescue Unreachable, Unanswered
      command == "ACKJOB" ? call(*words) : ask_holders(words)
    else
      unknown_job?(reply) ? ask_holders(words) : value(reply)
    end

    # Returns the fields of SHOW FULL for a job, or nil if no node shows it.
    def show(job)
      @nodes.usable.partition { |node| node == job.node }.flatten.each do |node|
        reply = ask(node, [["SHOW", job.id, "FULL"]], ANSWER_LIMIT).first
        return reply.is_a?(Hash) ? reply : reply.each_slice(2).to_h if reply.is_a?(Enumerable)
      rescue Error
        next
      end
      nil
    end

    # Logs what an old node costs, once.
    def warn_of_old_node
      return if @warned_of_old_node

      @warned_of_old_node = true
      logger.warn("disqo: a node is of version 0.3 or older. Until it is upgraded, a retry is a new job, quotas can " \
                  "refuse it, and a job that has failed for good counts as done")
    end

    # Whether the client was made with this address.
    def url?(url) = url == @url

    def close = @nodes.close

    # Without the password.
    def inspect = "#<#{self.class} #{@nodes.usable.map(&:address)}>"

    private

    def addjob(queue, body, timeout, unique: nil, unique_for: nil, group: nil, **options)
      raise ArgumentError, "no name of a queue: #{queue.inspect}" if queue.to_s.empty?
      unless body.is_a?(String)
        raise ArgumentError, "a body is a String, not #{body.inspect}: use JSON.generate or the like"
      end

      options[:ttl] ||= default_ttl(queue, options[:delay]) if options[:delay]
      words = options.flat_map { |name, value| option(name, value) }
      words.push("GROUP", group.to_s) if group
      ["ADDJOB", queue.to_s, body, (timeout * 1000).ceil, *words, *key(unique, unique_for)]
    end

    def default_ttl(queue, delay) = [delay + settings(queue).fetch("ttl", Timing::USUAL_TTL), Timing::TTL_MAX].min

    # Returns the reply to WAITJOB of the first node that can give one, or an Error that may pass.
    def waitjob(id, over)
      reply = nil
      @nodes.ranked.each do |node|
        ms = ((over - Timing.now).clamp(0.001, WAIT_LIMIT) * 1000).ceil # 0 would be no limit
        reply = attempt(node, [["WAITJOB", id, ms, "WITHRESULT"]], WAIT_LIMIT + ANSWER_LIMIT, certain: false).first
        break unless try_next?(reply, true)
      end
      return reply unless reply.is_a?(Refused) && reply.permanent?
      raise reply unless reply.message.include?("wrong number of arguments")

      raise Refused, "ERR a node of version 0.2 has no results: upgrade it"
    end

    def option(name, value)
      case value
      when nil, false then []
      when true then [name.to_s.upcase]
      else [name.to_s.upcase, *Array(value).map(&:ceil)]
      end
    end

    def key(name, time)
      raise ArgumentError, "unique_for needs a key: unique" if time && !name

      [*(["UNIQUE", name.to_s] if name), *(["FOR", time.ceil] if time)]
    end

    def value(reply) = reply.is_a?(Error) ? raise(reply) : reply

    def unknown_job?(reply) = reply.is_a?(Refused) && reply.code == "NOJOB"

    # Sends the commands to one node after another. Each node gets those that no earlier one has taken. Returns for each
    # command its reply or its Error.
    def run(commands, limit:, repeat:, &block)
      results = Array.new(commands.size)
      pending = commands.each_index.to_a
      @nodes.ranked.each do |node|
        break if pending.empty?

        replies = attempt(node, pending.map { |i| commands[i] }, limit, certain: !repeat, &block)
        pending.zip(replies) { |i, reply| results[i] = reply unless says_less?(reply, results[i]) }
        pending = pending.select.with_index { |_, n| try_next?(replies[n], repeat) }
      end
      results
    end

    def attempt(node, commands, limit, certain:, &block)
      ask(node, commands, limit, certain: certain, &block)
    rescue Error => e
      Array.new(commands.size, e)
    end

    # A later error must not hide that the command may have been executed, or why a node refused it.
    def says_less?(reply, earlier)
      earlier.is_a?(Unanswered) ? reply.is_a?(Error) : earlier.is_a?(Refused) && reply.is_a?(Unreachable)
    end

    def try_next?(reply, repeat)
      case reply
      when Unreachable then true
      when Unanswered then repeat
      when Refused then reply.elsewhere? || reply.busy?
      end
    end

    # Only nodes that hold a job can change it, except with ACKJOB. The others answer NOJOB to WORKING, and else 0.
    def ask_holders(words)
      replies = @nodes.ranked.map do |node|
        reply = attempt(node, [words], ANSWER_LIMIT, certain: false).first
        return reply if reply.is_a?(Integer) && (reply.positive? || words.first == "WORKING")

        reply
      end
      refusal = replies.grep(Refused).find { |reply| !unknown_job?(reply) }
      raise refusal if refusal
      return value(replies.first) if replies.all? { |reply| reply.is_a?(Integer) || unknown_job?(reply) }

      raise Unreachable, "no node that can be reached knows job #{words[1]}"
    end

    # Sends the commands to a node, and notes whether it works.
    def ask(node, commands, limit, certain: false, &block)
      replies = node.run(commands, limit, certain: certain, &block)
      if replies.all? { |reply| reply.is_a?(Refused) && reply.elsewhere? }
        raise Unreachable, "#{node.address}: #{replies.first.message}"
      end

      @nodes.answered(node)
      replies
    rescue Unreachable, Unanswered => e
      logger.warn("disqo: a node is not used for a moment: #{e.message}") if @nodes.lost(node)
      raise
    end
  end
end

# frozen_string_literal: true

require "logger"
require_relative "isolation"
require_relative "job"
require_relative "nodes"
require_relative "outcome"
require_relative "router"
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
    #
    # With discover: false, or ?discover=false after an address, the client uses no other addresses than these.
    def initialize(url = ENV.fetch("DISQO_URL", "disqo://127.0.0.1:7711"), logger: Logger.new($stderr), discover: true,
                   **redis)
      @url = url
      @nodes = Nodes.new(url, redis, discover: discover)
      @router = Router.new(@nodes, logger)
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
    # Raises Refused if the broker does not take the job, and Unanswered if the reply was lost. After Unanswered, or a
    # Refused that is uncertain?, the job may have been added. With repeat: true, the command is repeated instead, so
    # the job may be added twice. With a key, it is always repeated, and the job is added once.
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
      results = @router.run(commands, timeout + ANSWER_LIMIT, repeat: repeat, within: timeout)
      results.zip(jobs).map do |result, (queue, body, options)|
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
        reply = Isolation.suspend { waitjob(id, over) }
        return Outcome.new(*reply) if reply.is_a?(Array)
        return value(reply) if Timing.now >= over

        failures = reply ? failures + 1 : 0
        sleep((over - Timing.now).clamp(0, Timing.pause(failures, WAIT_LIMIT))) if reply
      end
    end

    # Runs any command that does not wait. If a node does not reply, the next one is asked, so it may run twice.
    def call(*words) = value(@router.run([words], ANSWER_LIMIT, within: ANSWER_LIMIT).first)

    # Returns what QSET has set for a queue, by the names of QGET. It may be five seconds old.
    def settings(queue) = @settings.of(queue.to_s)

    # Waits for a job of one of the queues, the first ones first. Returns nil if there is none within the timeout.
    #
    # A held job returns to its queue when its connection ends. So nothing else uses that connection until release.
    def get(*queues, timeout: 2, held: false)
      job = nil
      words = ["GETJOB", "WITHTRIES", "TIMEOUT", (timeout * 1000).ceil, "WITHCOUNTERS", "WITHTOKEN", "WITHKICKS"]
      words.push("WITHCRASHES", "HELD") if held
      replies = @router.run([[*words, "FROM", *queues]], timeout + ANSWER_LIMIT) do |(rows), connection|
        job = Job.new(connection, *rows.first).tap { |got| got.client = self } if rows.is_a?(Array)
        held && job
      end
      value(replies.first) && job
    end

    # Call it once at the end of a held job.
    def release(job) = job.node.release(job.connection)

    # Runs ACKJOB, NACK, BURY or WORKING for a job, at the node that delivered it. If that is gone or has lost the job,
    # others are asked. With token: false, the command counts even if another worker has the job by now.
    def tell(job, command, *options, token: true)
      value(@router.tell(job.node, [command, token ? job.delivery : job.id, *options], ANSWER_LIMIT))
    end

    # Returns the fields of SHOW FULL for a job, or nil if no node shows it.
    def show(job)
      @router.each_reply(job.node, ["SHOW", job.id, "FULL", "LOCAL"], ANSWER_LIMIT) do |reply|
        return reply.is_a?(Hash) ? reply : reply.each_slice(2).to_h if reply.is_a?(Enumerable)
        break if reply.is_a?(Refused) && reply.permanent?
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
      reply = @router.first_reply(WAIT_LIMIT + ANSWER_LIMIT) do
        ms = ((over - Timing.now).clamp(0.001, WAIT_LIMIT) * 1000).ceil # 0 would be no limit
        ["WAITJOB", id, ms, "WITHRESULT"]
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
  end
end

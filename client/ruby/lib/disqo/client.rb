# frozen_string_literal: true

require "logger"
require_relative "isolation"
require_relative "job"
require_relative "lookup"
require_relative "nodes"
require_relative "options"
require_relative "outcome"
require_relative "router"
require_relative "settings"
require_relative "viewer"

module Disqo
  # Client adds jobs, and runs other commands. It connects when it is first used, changes to another node of the cluster
  # when one is gone, and is safe for concurrent use.
  class Client
    ANSWER_LIMIT = 5 # seconds for a reply, after what the broker itself may wait
    WAIT_LIMIT = 5   # seconds that one WAITJOB waits; a node that hangs is noticed only after them
    DEFAULT_URL = "disqo://127.0.0.1:7711"
    GETJOB = %w[GETJOB WITHTRIES WITHCOUNTERS WITHTOKEN WITHKICKS].freeze
    HELD = %w[WITHCRASHES HELD].freeze
    ID = %r{\AD-\h{8}-[A-Za-z0-9+/]{24}-\h{4}\z}
    LOOKUPS_MAX = 10 # how often cancel_key looks for a job that is replaced before it can be cancelled
    private_constant :ANSWER_LIMIT, :WAIT_LIMIT, :DEFAULT_URL, :GETJOB, :HELD, :LOOKUPS_MAX, :ID

    attr_reader :logger

    # Takes the address of one or more nodes, with commas between them: disqo://user:password@host:7711,host:7711. User,
    # password and TLS (disqos://) are those of the first one. The other options are those of Redis.new.
    # With ?ssl_ca_certs=file, TLS trusts the certificates in that PEM file, unless ssl_params names others.
    #
    # With discover: false, or ?discover=false after an address, the client uses no other addresses than these.
    # With spread: true, or ?spread=true, it prefers the nodes in a random order of its own, so that many clients load a
    # cluster evenly. A queue then has no single order.
    #
    # Without an address, it uses DISQO_URL. An empty address or option is one that is not set.
    def initialize(url = nil, logger: Logger.new($stderr), discover: true, spread: false, **redis)
      spread = Options.value(spread)
      raise ArgumentError, "spread is true or false, not #{spread.inspect}" unless [true, false, nil].include?(spread)

      @url = Options.value(url) || Options.url || DEFAULT_URL
      @nodes = Nodes.new(@url, Options.given(redis), logger, discover: discover, spread: spread)
      @settings = Settings.new(self)
      @router = Router.new(@nodes, @settings, logger)
      @logger = logger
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
    # With a key and replace: true, the job takes the place of the one that has the key, and the id is new. With
    # max_delay, it is due at most so long after the first of the jobs that it replaces was added.
    #
    # Raises Refused if the broker does not take the job, and Unanswered if the reply was lost. After Unanswered, or a
    # Refused that is uncertain?, the job may have been added. With repeat: true, the command is repeated instead, so
    # the job may be added twice. With a key, it is always repeated. Give unique_for too: without it, a job that is
    # done before the repetition is added again. A replacement is repeated only with repeat: true, because that could
    # displace a later one.
    def add(queue, body, **options) = add_all(queue, [body], **options).first

    # Adds several jobs in one round trip, and returns their ids.
    def add_all(queue, bodies, timeout: 5, unique: nil, unique_for: nil, replace: false,
                repeat: !replace && !Options.value(unique).nil?, **options)
      unique = Options.value(unique)
      raise ArgumentError, "unique is for one job: use add for each" if unique && bodies.size > 1

      options = options.merge(unique: unique, unique_for: unique_for)
      options[:replace] = replace if replace
      ids = add_each(bodies.map { |body| [queue, body, options] }, timeout: timeout, repeat: repeat)
      error = ids.grep(Unanswered).first || ids.grep(Error).first or return ids
      error.ids = ids.map { |id| id unless id.is_a?(Error) } if error.is_a?(Refused)
      raise error
    end

    # Adds different jobs in one round trip. Each is an array of queue, body and options. Returns for each job its id,
    # or the Error that add would raise.
    # @api private
    def add_each(jobs, timeout: 5, repeat: false)
      raise ArgumentError, "the timeout must be positive" unless timeout.positive?

      commands = jobs.map { |queue, body, options| addjob(queue, body, timeout, Options.given(options.to_h)) }
      @router.run(commands, timeout + ANSWER_LIMIT, repeat: repeat, within: timeout)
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

    # Returns the id of the unfinished job with this key, or nil. A dead job is unfinished. If a fault has left several,
    # it is the newest. Instead of nil, it raises Refused with the code INCOMPLETE if a silent node may have one.
    # @rbs (String | Symbol, untyped) -> String?
    def find(queue, key)
      found = look_up(queue, key)
      found.check_complete if found.ids.empty?
      found.ids.first
    end

    # Deletes a job unless it has finished, and returns whether it did. After Unanswered, or a Refused that is
    # uncertain?, the job may have been cancelled.
    # @rbs (String) -> bool
    def cancel(id) = delete_unfinished([id])

    # Like cancel, for all unfinished jobs with this key.
    # @rbs (String | Symbol, untyped) -> bool
    def cancel_key(queue, key)
      LOOKUPS_MAX.times do
        found = look_up(queue, key)
        cancelled = found.ids.any? && delete_unfinished(found.ids)
        found.check_complete
        return cancelled if cancelled || found.ids.empty?
      end
      raise Refused, "TRYAGAIN each job with this key has ended or was replaced before it could be cancelled"
    end

    # Returns what the handler of a running job has last given to Job#progress, or nil.
    # @rbs (String) -> String?
    def progress(id)
      reply = value(@router.first_reply(ANSWER_LIMIT) { ["SHOW", id, "FULL", "CLUSTER"] })
      Viewer.fields(reply)["progress"]&.force_encoding(Encoding::UTF_8) if reply
    end

    # Runs any command that does not wait. If a node does not reply, the next one is asked, so it may run twice.
    def call(*words) = value(@router.run([words], ANSWER_LIMIT, within: ANSWER_LIMIT).first)

    # Returns what QSET has set for a queue, by the names of QGET. It may be five seconds old.
    # @api private
    def settings(queue) = @settings.of(queue.to_s)

    # Like settings, for the options of a new job. It may be a minute old, and the next add refreshes it.
    # @api private
    # @rbs (String | Symbol) -> Hash[String, untyped]
    def settings_for_add(queue) = @settings.for_add(queue.to_s)

    # Waits for a job of one of the queues, the first ones first. Returns nil if there is none within the timeout.
    #
    # A held job returns to its queue when its connection ends. So nothing else uses that connection until release.
    # @api private
    def get(*queues, timeout: 2, held: false)
      job = nil
      words = [*GETJOB, "TIMEOUT", (timeout * 1000).ceil]
      words.concat(HELD) if held
      replies = @router.run([[*words, "FROM", *queues]], timeout + ANSWER_LIMIT) do |(rows), connection|
        job = job_of(connection, rows.first, held) if rows.is_a?(Array)
        held && job
      end
      value(replies.first) && job
    end

    # Acknowledges the finished jobs with their results, and fetches up to count jobs that a node has at hand, in one
    # attempt. Returns the jobs whose reports the node has accepted, and the new jobs. It raises no Error.
    #
    # A held job must come alone, with a count of 0 or 1. The new job is then held too, and takes over its connection.
    # @api private
    # @rbs (Array[[Job, String?]], Array[String], Integer, round_robin: bool) -> [Array[Job], Array[Job]]
    def exchange(finished, queues, count, round_robin:)
      node = @nodes.first_candidate
      return [[], []] unless node && finished.all? { |job, _| job.node.equal?(node) }

      first, = finished.first
      holder = (first.connection if first&.held)
      held = !holder.nil?
      reports = reports(finished)
      commands = reports.map(&:last) + fetches(queues, count, round_robin, held)
      jobs = []
      results = @router.ask(node, commands, ANSWER_LIMIT, on: holder) do |replies, connection|
        replies.grep(Array).flatten(1).each { |row| jobs << job_of(connection, row, held) }
        connection.equal?(holder) || (held && jobs.any?)
      end
      first.held = false if held && jobs.first&.connection.equal?(holder)
      [reports.zip(results).flat_map { |(reported, _), reply| reply.is_a?(Integer) ? reported : [] }, jobs]
    end

    # Call it once at the end of a held job.
    # @api private
    def release(job)
      job.held = false
      job.node.release(job.connection)
    end

    # Runs ACKJOB, NACK, BURY or WORKING for a job, at the node that delivered it. If that is gone, others are
    # asked. With token: false, the command counts even if another worker has the job by now.
    #
    # WORKING also keeps the connection of a held job from being idle.
    # @api private
    def tell(job, command, *options, token: true)
      reply = @router.tell(job.node, [command, token ? job.delivery : job.id, *options], ANSWER_LIMIT)
      job.connection.keep_alive if job.held && command == "WORKING" && @nodes.ready?(job.node)
      value(reply)
    end

    # Takes a Job or an id. Returns the fields of SHOW FULL, or nil if no node shows the job. A node asks the others
    # only if it does not know the job's state, so a frozen node does not hold up the rest of the jobs.
    #
    # For an id, it raises Refused with the code INCOMPLETE if a node that may have the job does not answer.
    # @rbs (Job | String) -> Hash[String, untyped]?
    def show(job)
      viewer = Viewer.new(@router, ANSWER_LIMIT)
      job.is_a?(String) ? viewer.current(job) : viewer.nearest_copy(job)
    end

    # Whether the client was made with this address.
    # @api private
    def url?(url) = url == @url

    # Whether the client spreads over the nodes.
    # @api private
    # @rbs () -> bool
    def spread? = @nodes.spread?

    def close = @nodes.close

    # Without the password.
    def inspect = "#<#{self.class} #{@nodes.usable.map(&:address)}>"

    private

    # @rbs (untyped, untyped) -> Lookup
    def look_up(queue, key) = Lookup.new(queue, key) { |words| call(*words) }

    # A repetition cannot tell whether the first attempt has deleted the jobs, so only its success counts.
    # @rbs (Array[String]) -> bool
    def delete_unfinished(ids)
      ids.each { |id| raise ArgumentError, "no id of a job: #{id.inspect}" unless id.is_a?(String) && id.match?(ID) }
      words = ["DELJOB", *ids, "UNFINISHED", "CLUSTER"]
      reply = @router.run([words], ANSWER_LIMIT, repeat: false, within: ANSWER_LIMIT).first
      again = @router.run([words], ANSWER_LIMIT).first if reply.is_a?(Unanswered)
      return true if again.is_a?(Integer) && again.positive?

      value(reply).positive?
    end

    # Returns each ACKJOB after the jobs that it reports. A result needs a command of its own.
    # @rbs (Array[[Job, String?]]) -> Array[[Array[Job], Array[String]]]
    def reports(finished)
      plain = finished.filter_map { |job, result| job unless result }
      reports = finished.filter_map { |job, result| [[job], ["ACKJOB", job.id, "RESULT", result]] if result }
      plain.empty? ? reports : reports.unshift([plain, ["ACKJOB", *plain.map(&:id)]])
    end

    # COUNT takes a job of each queue in turn, so an order of preference needs a command for each job.
    # @rbs (Array[String], Integer, bool, bool) -> Array[Array[untyped]]
    def fetches(queues, count, round_robin, held)
      return [] if count.zero?

      size = round_robin || queues.one? ? count : 1
      [[*GETJOB, *(HELD if held), "NOHANG", "LOCAL", "COUNT", size, "FROM", *queues]] * (count / size)
    end

    # @rbs (Connection, Array[untyped], bool) -> Job
    def job_of(connection, row, held)
      job = Job.new(connection, *row)
      job.client = self
      job.held = held
      job
    end

    # It may change the options.
    def addjob(queue, body, timeout, options)
      raise ArgumentError, "no name of a queue: #{queue.inspect}" if queue.to_s.empty?
      unless body.is_a?(String)
        raise ArgumentError, "a body is a String, not #{body.inspect}: use JSON.generate or the like"
      end

      options[:ttl] ||= default_ttl(queue, options[:delay]) if options[:delay]
      group = options.delete(:group)
      unique = key(options.delete(:unique), options.delete(:unique_for))
      unique.concat(replacement(unique, options)) if options.key?(:replace) || options.key?(:max_delay)
      words = ["ADDJOB", queue.to_s, body, (timeout * 1000).ceil]
      options.each { |name, value| add_option(words, name, value) }
      words.push("GROUP", group.to_s) if group
      words.concat(unique)
    end

    def default_ttl(queue, delay)
      [delay + settings_for_add(queue).fetch("ttl", Timing::USUAL_TTL), Timing::TTL_MAX].min
    end

    # Returns the reply to WAITJOB of the first node that can give one, or an Error that may pass.
    def waitjob(id, over)
      reply = @router.first_reply(WAIT_LIMIT + ANSWER_LIMIT) do
        ms = ((over - Timing.now).clamp(0.001, WAIT_LIMIT) * 1000).ceil # 0 would be no limit
        ["WAITJOB", id, ms, "WITHRESULT"]
      end
      reply.is_a?(Refused) && reply.permanent? ? raise(reply) : reply
    end

    def add_option(words, name, value)
      case value
      when false then nil
      when true then words.push(name.to_s.upcase)
      when Numeric then words.push(name.to_s.upcase, value.ceil)
      else words.push(name.to_s.upcase, *Array(value).map(&:ceil))
      end
    end

    def key(name, time)
      raise ArgumentError, "unique_for needs a key: unique" if time && !name

      [*(["UNIQUE", name.to_s] if name), *(["FOR", time.ceil] if time)]
    end

    # Takes replace and max_delay out of the options, and returns their words. The broker explains other conflicts.
    # @rbs (Array[untyped], Hash[Symbol, untyped]) -> Array[untyped]
    def replacement(key, options)
      replace = options.delete(:replace)
      max_delay = options.delete(:max_delay)
      raise ArgumentError, "max_delay needs replace: true" if max_delay && !replace
      raise ArgumentError, "replace needs a key: unique" if replace && key.empty?

      [*("REPLACE" if replace), *(["MAXDELAY", max_delay.ceil] if max_delay)]
    end

    def value(reply) = reply.is_a?(Error) ? raise(reply) : reply
  end
end

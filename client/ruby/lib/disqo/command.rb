# frozen_string_literal: true

require "optparse"
require_relative "errors"
require_relative "exit_guard"
require_relative "log"
require_relative "version"

module Disqo
  # Command is the program disqo-worker. It does the jobs of Active Job. The application loads the rest of this gem,
  # because the adapter needs Active Job first.
  #
  # @api private
  class Command
    def initialize(arguments)
      @path = "."
      @queues = []
      @settings = { threads: 5, stop_time: 25 }
      rest = parser.parse(arguments)
      raise OptionParser::InvalidArgument, rest.join(" ") if rest.any?
      raise OptionParser::InvalidArgument, "no such file: #{file}" unless File.file?(file)
    end

    def run
      load_application
      require "disqo"
      require_relative "application"
      $stdout.sync = true
      logger = Logger.new($stdout)
      application = Application.new(logger)
      queues = application.queues(@queues)
      last_try = ->(job) { Run.new(job).last_try? }
      worker = Worker.new(application.client, queues: queues, logger: logger, last_try: last_try, **@settings) do |job|
        ActiveJob::QueueAdapters::DisqoAdapter.perform(job)
      end
      work(worker, queues, Log.new(logger))
    end

    private

    # @rbs () -> void
    def load_application
      require file
    rescue SystemExit
      $stderr.write("disqo-worker: #{Log.text(file)} called exit while it was loaded\n")
      raise
    end

    # @rbs (Worker, Array[String], Log) -> void
    def work(worker, queues, log)
      log.info("disqo-worker #{VERSION}: #{@settings[:threads]} threads, queues: #{queues.join(' ')}")
      worker.run
    rescue SignalException, SystemExit => e # Ruby says nothing about them
      log.error("disqo: the worker ends at once because of #{e.message}")
      raise
    ensure
      ExitGuard.install(log)
    end

    def file
      path = File.expand_path(@path)
      File.directory?(path) ? File.join(path, "config", "environment.rb") : path
    end

    def parser
      OptionParser.new do |o|
        o.banner = "Usage: disqo-worker [options]\n\nDoes the jobs of Active Job. DISQO_URL has the addresses of the " \
                   "nodes:\ndisqo://user:password@host:7711,host:7711\n\n"
        o.version = VERSION
        o.on("-r", "--require PATH", "a Rails application, or a file with jobs (.)") { |path| @path = path }
        o.on("-q", "--queue NAME,...", Array, "queues in order of preference (default)") do |names|
          @queues += names.compact
        end
        o.on("--round-robin", "the queues take turns instead") { @settings[:round_robin] = true }
        o.on("-t", "--threads N", /\A(?:[1-9]\d*)?\z/, "how many jobs run at once (5)") do |count|
          @settings[:threads] = count.to_i unless count.empty?
        end
        o.on("-s", "--stop-time SECONDS", "how long running jobs may take after SIGTERM (25)") do |text|
          next if text.empty?

          @settings[:stop_time] = Float(text, exception: false) or raise OptionParser::InvalidArgument, text
        end
        o.on("--time-limit SECONDS", "after how long a running job fails (no limit)") do |text|
          next if text.empty?

          @settings[:time_limit] = Float(text, exception: false)
          raise OptionParser::InvalidArgument, text unless @settings[:time_limit]&.positive?
        end
        o.on("--held", "the jobs of a worker that is killed go to others at once") { @settings[:held] = true }
      end
    end
  end
end

# frozen_string_literal: true

require "active_job"

module Disqo # :nodoc:
  # MessageGroup gives the jobs of Active Job a group. The first of these counts:
  #
  #   SyncJob.set(message_group_id: account.id).perform_later(account)
  #   def message_group_id = arguments.first.id
  #   message_group { arguments.first.id }
  #
  # The first two are what the adapters for SQS take. The group is part of the serialized job, so a retry keeps it.
  module MessageGroup
    KEY = "disqo_group"

    # Adds the declaration to the classes of jobs.
    module Declaration
      # Takes a key, or a block that runs in the job, as that of queue_as does. A subclass inherits it.
      def message_group(key = nil, &block)
        self.disqo_declared_group = block || key
      end
    end

    # Since Rails 7, perform_all_later takes jobs that got their options in this way.
    module Setting
      def set(options = {})
        disqo_take_group(options)
        super
      end
    end

    def self.prepended(base)
      base.class_attribute :disqo_declared_group, instance_writer: false, instance_predicate: false
      base.extend(Declaration)
      base.prepend(Setting) if base.method_defined?(:set)
    end

    # Returns the key for a value, nil for none. The text of most objects differs each time, and would be no group.
    def self.key(value, what = "a group")
      return value.to_global_id.to_s if value.respond_to?(:to_global_id)

      case value
      when nil, "" then nil
      when String, Symbol, Numeric then value.to_s
      else raise ArgumentError, "#{what} is a string, a symbol, a number or a record, not a #{value.class}"
      end
    end

    def enqueue(options = {})
      disqo_take_group(options)
      super
    end

    def serialize
      group = defined?(@disqo_group) ? @disqo_group : MessageGroup.key(disqo_computed_group)
      group ? super.merge(KEY => group) : super
    end

    def deserialize(job_data)
      @disqo_group = job_data[KEY]
      super
    end

    private

    def disqo_take_group(options)
      key = MessageGroup.key(options[:message_group_id] || nil)
      @disqo_group = key if key
    end

    def disqo_computed_group
      return message_group_id if respond_to?(:message_group_id, true)

      disqo_declared_group.is_a?(Proc) ? instance_exec(&disqo_declared_group) : disqo_declared_group
    end
  end
  private_constant :MessageGroup

  ActiveSupport.on_load(:active_job) { prepend MessageGroup }
end

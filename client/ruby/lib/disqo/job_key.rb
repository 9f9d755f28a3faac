# frozen_string_literal: true

require "active_job"
require_relative "message_group"

module Disqo # :nodoc:
  # JobKey gives the jobs of Active Job a unique key. The first of these counts:
  #
  #   ReindexJob.set(disqo_key: product, replace: true, max_delay: 60).perform_later(product)
  #   def disqo_key = arguments.first
  #   disqo_key(replace: true, max_delay: 60) { arguments.first }
  #
  # The same holds for each of the options. Nothing of this is serialized, so no other job inherits it.
  module JobKey
    OPTIONS = %i[disqo_key replace max_delay].freeze
    NONE = {}.freeze
    private_constant :OPTIONS, :NONE

    # Adds the declaration to the classes of jobs.
    module Declaration
      # Takes a key, or a block that runs in the job, as that of queue_as does. A subclass inherits it.
      # @rbs (?untyped, ?replace: bool, ?max_delay: Numeric?) ?{ () -> untyped } -> void
      def disqo_key(key = nil, replace: false, max_delay: nil, &block)
        self.disqo_declared_key = { disqo_key: block || key, replace: replace, max_delay: max_delay }.freeze
      end
    end

    # Since Rails 7, perform_all_later takes jobs that got their options in this way.
    module Setting
      # @rbs (?Hash[Symbol, untyped]) -> untyped
      def set(options = {})
        disqo_take_key(options)
        super
      end
    end

    # @rbs (Class) -> void
    def self.prepended(base)
      base.class_attribute :disqo_declared_key, instance_writer: false, instance_predicate: false, default: NONE
      base.extend(Declaration)
      base.prepend(Setting) if base.method_defined?(:set)
    end

    # @rbs (?Hash[Symbol, untyped]) -> untyped
    def enqueue(options = {})
      disqo_take_key(options)
      super
    end

    # Returns the options of Client#add for the job's key, or nil if it has none. A job that has run is a retry. With
    # the key, that would be dropped as a duplicate of the running job, or displace a newer one.
    # @api private
    # @rbs () -> Hash[Symbol, untyped]?
    def disqo_key_options
      return if executions.to_i.positive?

      given = @disqo_key_given || NONE
      key = MessageGroup.key(given[:disqo_key] || disqo_computed_key, "a key")
      if key
        { unique: key, **disqo_declared_key.merge(given).except(:disqo_key) }
      elsif given[:replace] || given[:max_delay]
        raise ArgumentError, "replace and max_delay need a key: disqo_key"
      end
    end

    private

    # @rbs (Hash[Symbol, untyped]) -> void
    def disqo_take_key(options)
      @disqo_key_given = @disqo_key_given.to_h.merge(options.slice(*OPTIONS)) unless options.empty?
    end

    # @rbs () -> untyped
    def disqo_computed_key
      return disqo_key if respond_to?(:disqo_key, true)

      declared = disqo_declared_key[:disqo_key]
      declared.is_a?(Proc) ? instance_exec(&declared) : declared
    end
  end
  private_constant :JobKey

  ActiveSupport.on_load(:active_job) { prepend JobKey }
end

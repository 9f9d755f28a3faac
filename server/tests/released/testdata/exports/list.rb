# frozen_string_literal: true

# Prints what the gem exports, one fact on each line.

require "disqo"
require "disqo/command"
require "active_job/queue_adapters/disqo_adapter"

def note(key, value) = puts("#{key} -> #{value}")

def signature(name, method)
  kinds = method.parameters.group_by(&:first).transform_values { |list| list.map(&:last) }
  note(name, "requires #{kinds.fetch(:req, []).size} (#{kinds.fetch(:keyreq, []).sort.join(', ')})")
  kinds.fetch(:opt, []).each_index { |i| note("#{name} optional argument #{i + 1}", "yes") }
  kinds.fetch(:key, []).each { |key| note("#{name} #{key}:", "yes") }
  { rest: "*", keyrest: "**", block: "&" }.each { |kind, sign| note("#{name} #{sign}", "yes") if kinds.key?(kind) }
end

def members(mod)
  note(mod, mod.class.name.downcase)
  if mod.is_a?(Class)
    mod.ancestors.grep(Class).drop(1).each { |base| note("#{mod} is a #{base}", "yes") if base <= Exception }
    signature("#{mod}.new", mod.instance_method(:initialize)) if mod.private_method_defined?(:initialize, false)
  end
  written = mod.singleton_methods(false).select { |name| mod.method(name).source_location } # not those of a Struct
  written.sort.each { |name| signature("#{mod}.#{name}", mod.method(name)) }
  mod.public_instance_methods(false).sort.each { |name| signature("#{mod}##{name}", mod.instance_method(name)) }
  mod.constants(false).sort.each do |name|
    value = mod.const_get(name)
    value.is_a?(Module) ? members(value) : note("#{mod}::#{name}", "constant")
  end
end

members(Disqo)
members(ActiveJob::QueueAdapters::DisqoAdapter)
Disqo::Command.allocate.send(:parser).help.scan(/^ +(?:(-\w), )?(--[\w-]+)/).flatten.compact.each do |option|
  note("disqo-worker #{option}", "yes")
end

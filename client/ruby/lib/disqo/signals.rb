# frozen_string_literal: true

module Disqo
  # Signals traps signals for this process only. A forked child inherits the traps, so there the first signal restores
  # the earlier handler and is sent again. That needs no fork hook.
  class Signals
    # @rbs (Array[String]) { () -> void } -> void
    def initialize(names, &action)
      pid = Process.pid
      @before = names.to_h { |name| [name, trap(name) { Process.pid == pid ? action.call : pass_on(name) }] }
    end

    # @rbs () -> void
    def restore = @before.each { |name, handler| trap(name, handler || "DEFAULT") }

    private

    # @rbs (String) -> void
    def pass_on(name)
      trap(name, @before[name] || "DEFAULT")
      Process.kill(name, Process.pid)
    end
  end
  private_constant :Signals
end

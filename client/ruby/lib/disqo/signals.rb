# frozen_string_literal: true

module Disqo
  # Signals traps signals for this process only. A forked child inherits the traps, so there the first signal restores
  # the earlier handler and is sent again. That needs no fork hook.
  class Signals
    # The block gets the name of the signal, such as "INT".
    # @rbs (Array[String]) { (String) -> void } -> void
    def initialize(names, &action)
      pid = Process.pid
      @before = names.to_h do |name|
        [name, trap(name) { |number| Process.pid == pid ? action.call(Signal.signame(number)) : pass_on(name) }]
      end
    end

    # Whether Ctrl-C is among the signals.
    # @rbs () -> bool
    def interrupt? = @before.keys.any? { |name| %w[INT SIGINT 2].include?(name.to_s) }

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

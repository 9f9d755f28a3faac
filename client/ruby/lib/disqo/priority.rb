# frozen_string_literal: true

module Disqo
  # Priority maps the priorities of Active Job, which are any numbers, to those of the broker, 0 to 2**32 - 1. A smaller
  # number is more urgent in both, and the order is never reversed.
  module Priority
    ZERO = 1024 # the broker's default, so that jobs of other producers rank as jobs without a priority
    LAST = (2**32) - 1
    EXACT = 900 # down to minus this, whole numbers differ
    PER_DOUBLING = 5 # steps below that

    module_function

    # Takes a number or its text. A job without a priority has 0, as in Solid Queue, GoodJob and Delayed Job.
    def of(priority)
      return ZERO unless priority

      number = Float(priority, exception: false)
      raise ArgumentError, "a priority is a number, not #{priority.inspect}" if number.nil? || number.nan?

      number.negative? ? ZERO - urgency(-number) : [ZERO + number, LAST].min.ceil
    end

    def urgency(number)
      steps = [number, EXACT].min + (Math.log2([number / EXACT, 1].max) * PER_DOUBLING)
      [steps, ZERO].min.ceil
    end
    private_class_method :urgency
  end
  private_constant :Priority
end

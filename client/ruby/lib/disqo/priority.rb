# frozen_string_literal: true

module Disqo
  # Priority maps the priorities of Active Job, which are any numbers, to those of the broker, 0 to 2**32 - 1. A smaller
  # number is more urgent in both, and the order is never reversed.
  module Priority
    ZERO = 2**31
    FINE = 1000 # up to here, thousandths differ
    WHOLE = 2_140_000_000 # up to here, whole numbers differ, which includes Unix times
    PER_DOUBLING = 100_000 # steps beyond that

    module_function

    # Takes a number or its text. A job without a priority has 0, as in Solid Queue, GoodJob and Delayed Job.
    def of(priority)
      number = Float(priority || 0, exception: false)
      raise ArgumentError, "a priority is a number, not #{priority.inspect}" if number.nil? || number.nan?

      ZERO + (distance(number.abs) * (number <=> 0))
    end

    def distance(number)
      steps = ([number, FINE].min * 999) + [number, WHOLE].min + (Math.log2([number / WHOLE, 1].max) * PER_DOUBLING)
      [steps, ZERO - 1].min.round
    end
    private_class_method :distance
  end
end

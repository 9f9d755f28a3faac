# frozen_string_literal: true

module Disqo
  # Times in seconds, for the parts of this package.
  module Timing
    FIRST_PAUSE = 0.1
    NO_ROOM_PAUSE = 5 # how long a job waits at least, if the broker has no room for its retry or its next step
    TTL_MAX = (2**32) - 1 # the most that the broker takes for TTL, RETRY and DELAY
    SPREAD_TTL = 3_153_600_000 # 100 years; a TTL near TTL_MAX gives its queue to the leader
    USUAL_TTL = 86_400 # what the broker gives if the producer says nothing

    module_function

    # A clock that only goes forward.
    def now = Process.clock_gettime(Process::CLOCK_MONOTONIC)

    # The system's clock. Unlike now, it goes on while a virtual machine is suspended.
    # @rbs () -> Float
    def wall = Process.clock_gettime(Process::CLOCK_REALTIME)

    # Sleeps for so many seconds, or until the block returns true.
    def wait(seconds)
      over = now + seconds
      sleep((over - now).clamp(0, FIRST_PAUSE)) until now >= over || yield
    end

    # How long to wait after so many failures in a row. It doubles each time, and is random so that clients that lost
    # the same node do not come back together.
    def pause(failures, longest)
      [FIRST_PAUSE * (2**[failures - 1, 16].min), longest / 1.5].min * rand(0.5..1.5)
    end
  end
  private_constant :Timing
end

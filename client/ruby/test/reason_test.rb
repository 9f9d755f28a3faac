# frozen_string_literal: true

require_relative "helper"

# A reason has the error on its first line, and then the backtrace.
class ReasonTest < DisqoTest
  def setup
    super
    @broker = broker
    @client = client(@broker.url)
  end

  # Lets a job fail, and returns its reason.
  def fail_once(&handler)
    id = @client.add("q", "x", maxtries: 1, keep: 600)
    run_jobs(1, &handler)
    reason = @broker.show(id)["reason"].dup.force_encoding(Encoding::UTF_8)
    assert_predicate reason, :valid_encoding?
    assert_equal reason[/.*/], @client.wait(id).reason
    reason
  end

  def descend(depth, error) = depth.zero? ? raise(error) : descend(depth - 1, error)

  def test_the_error_comes_first_and_then_the_backtrace
    { IOError.new("a\r\nb\nc") => "IOError: a b c", Disqo::Bury.new("no") => "no", Disqo::Fail.new("no") => "no",
      Disqo::Retry.new(1, reason: "no") => "no" }.each do |error, line|
      assert_match(/\A#{line}\n  .*reason_test.rb:\d+:in .*descend/, fail_once { descend(0, error) })
    end
  end

  def test_the_nearest_frames_survive
    reason = fail_once { descend(500, IOError.new("€" * 9000)) }
    assert_match(/\AIOError: €{167}\nIOError: €+\n  .*descend/, reason)
    assert_includes 8189..8192, reason.bytesize
  end

  def test_a_cause_survives_a_long_backtrace
    reason = fail_once do
      raise KeyError, "root"
    rescue KeyError
      descend(500, IOError.new("no"))
    end
    assert_match(/^  \.\.\.\nCaused by KeyError: root\n  .*reason_test.rb/, reason)
  end
end

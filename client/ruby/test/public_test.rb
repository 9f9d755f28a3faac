# frozen_string_literal: true

require_relative "helper"

# What a program can name. Anything else is a private constant, and may change in any release.
class PublicTest < Minitest::Test
  PUBLIC = %w[Bury Client Error Fail Job Outcome Postpone Refused Retry Stopped TimedOut Unanswered Unreachable VERSION
              Worker Worker::ThreadKilled].freeze
  NAMED_BY_THE_EXECUTABLE = %w[Command].freeze

  def test_only_the_documented_constants_are_public
    require "disqo/application"
    require "disqo/command"
    assert_equal (PUBLIC + NAMED_BY_THE_EXECUTABLE).sort, constants_of(Disqo).sort
    assert_empty ActiveJob::QueueAdapters::DisqoAdapter.constants(false)
  end

  private

  # @rbs (untyped) -> Array[String]
  def constants_of(owner)
    return [] unless owner.is_a?(Module)

    owner.constants(false).flat_map do |name|
      [name.to_s, *constants_of(owner.const_get(name)).map { |inner| "#{name}::#{inner}" }]
    end
  end
end

# frozen_string_literal: true

module Disqo
  VERSION = "0.7.0"
end

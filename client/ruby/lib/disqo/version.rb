# frozen_string_literal: true

module Disqo
  VERSION = "0.6.0"
end

# frozen_string_literal: true

module Disqo
  VERSION = "0.8.0"
end

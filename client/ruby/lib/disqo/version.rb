# frozen_string_literal: true

module Disqo
  VERSION = "0.3.0"
end

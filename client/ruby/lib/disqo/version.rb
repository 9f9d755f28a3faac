# frozen_string_literal: true

module Disqo
  VERSION = "0.5.0"
end

# frozen_string_literal: true

module Disqo
  VERSION = "0.4.0"
end

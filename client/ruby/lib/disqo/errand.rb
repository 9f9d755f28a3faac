# frozen_string_literal: true

module Disqo
  # Errand is a command that refreshes what the client remembers. It goes in the write of an ADDJOB, so the caller pays
  # no round trip for it. on_reply gets its reply, which may be a Refused. If the connection fails, it is not called.
  Errand = Struct.new(:words, :on_reply)
  private_constant :Errand
end

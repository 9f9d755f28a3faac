# frozen_string_literal: true

require "socket"

# Proxy stands before a broker. Its block sees each command. If the block returns a text, the client gets that as an
# error instead of the broker's reply. With :close, the connection ends. Commands must be short, and not pipelined.
class Proxy
  def initialize(broker, &intercept)
    @broker = broker
    @intercept = intercept
    @server = TCPServer.new("127.0.0.1", 0)
    @threads = []
    @listener = Thread.new { loop { @threads << Thread.new(@server.accept) { |client| serve(client) } } }
  end

  def url = "disqo://127.0.0.1:#{@server.addr[1]}"

  def close
    @listener.kill.join
    @threads.each { |thread| thread.kill.join }
    @server.close
  end

  private

  def serve(client)
    broker = TCPSocket.new("127.0.0.1", @broker.port)
    loop do
      request = client.readpartial(65_536)
      words = request.split("\r\n").drop(1).each_slice(2).map(&:last)
      # HELLO would tell the client the way around the proxy.
      error = words == ["HELLO"] ? "ERR hidden" : @intercept.call(words)
      break if error == :close

      broker.write(request) unless error
      client.write(error ? "-#{error}\r\n" : broker.readpartial(65_536))
    end
  rescue IOError, SystemCallError
    nil # one side has closed its connection
  ensure
    [client, broker].compact.each(&:close)
  end
end

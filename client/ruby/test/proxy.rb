# frozen_string_literal: true

require "io/wait"
require "socket"

# Proxy stands before a broker. Its block sees each command. If the block returns a text, the client gets that as an
# error instead of the broker's reply. With :close, the connection ends. Replies must be short.
# With :farewell, it ends as that of a stopping node. With :drop, nothing passes on it any more.
class Proxy
  # For each write of a client, except those of greetings: the words of its commands.
  attr_reader :writes

  def initialize(broker, &intercept)
    @broker = broker
    @intercept = intercept
    @server = TCPServer.new("127.0.0.1", 0)
    @threads = []
    @writes = []
    @listener = Thread.new { loop { @threads << Thread.new(@server.accept) { |client| serve(client) } } }
  end

  def url = "disqo://127.0.0.1:#{@server.addr[1]}"

  # How many it has accepted.
  def connections = @threads.size

  def close
    @listener.kill.join
    @threads.each { |thread| thread.kill.join }
    @server.close
  end

  private

  # Returns the bytes and the words of the next command.
  def read_command(client)
    request = client.readline.b
    words = Array.new(request[1..].to_i) do
      head = client.readline
      word = client.read(head[1..].to_i + 2)
      request << head << word
      word.chomp
    end
    [request, words]
  end

  def serve(client)
    broker = TCPSocket.new("127.0.0.1", @broker.port)
    write = []
    loop do
      request, words = read_command(client)
      write << words
      unless client.wait_readable(0) # a client sends nothing more until it has all replies
        @writes << write unless words.first == "CLIENT"
        write = []
      end
      # HELLO would tell the client the way around the proxy.
      error = words == ["HELLO"] ? "ERR hidden" : @intercept.call(words)
      client.write("-LEAVING This node is stopping\r\n") if error == :farewell
      client.read if error == :drop
      break if error.is_a?(Symbol)

      broker.write(request) unless error
      client.write(error ? "-#{error}\r\n" : broker.readpartial(65_536))
    end
  rescue IOError, SystemCallError
    nil # one side has closed its connection
  ensure
    [client, broker].compact.each(&:close)
  end
end

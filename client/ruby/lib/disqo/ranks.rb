# frozen_string_literal: true

module Disqo
  # Ranks is the random order in which a client with spread prefers the nodes. A node keeps its rank while it is listed,
  # so the client returns to it after a restart. The caller holds the lock of Nodes.
  class Ranks
    LEAVING = "100" # the priority in HELLO of a node that is leaving or has failed
    SPAN = 2**32    # of the drawn numbers

    # @rbs () -> void
    def initialize
      @ids = {}.compare_by_identity # of the members, by the Node that leads to each
      @leaving = []
      @drawn = {} # by a member's ID, or by a configured Node
      @pid = Process.pid
    end

    # Takes the ID of the node that has answered HELLO, its rows, and the known addresses. A node lists itself by its
    # local address, so the address at which the others have listed it still counts.
    # @rbs (String, Array[Array[String]], Array[Node]) -> void
    def relist(own_id, rows, nodes)
      @ids = nodes.each_with_object({}.compare_by_identity) do |node, ids|
        id, = rows.find { |_, host, port| host == node.url.hostname && port.to_i == node.url.port }
        id ||= own_id if @ids[node] == own_id
        ids[node] = id if id
      end
      @leaving = rows.filter_map { |id, _, _, priority| id if priority == LEAVING }
      @drawn.select! { |key, _| key.is_a?(Node) || @ids.value?(key) }
    end

    # Whether the address leads to a member that is not leaving.
    # @rbs (Node) -> bool
    def serves?(node) = @ids.key?(node) && !@leaving.include?(@ids[node])

    # The lowest rank is preferred: first the members, then the other configured addresses, then those that are leaving.
    # @rbs (Node) -> Integer
    def of(node)
      id = @ids[node]
      return draw(id) if serves?(node)

      node.id || id ? 2 * SPAN : SPAN + draw(node)
    end

    private

    # A forked child draws anew, and not from the generator that the application may have seeded.
    # @rbs (String | Node) -> Integer
    def draw(key)
      @drawn.clear unless @pid == Process.pid
      @pid = Process.pid
      @drawn[key] ||= Random.urandom(4).unpack1("L")
    end
  end
  private_constant :Ranks
end

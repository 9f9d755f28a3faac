# frozen_string_literal: true

require_relative "errors"

module Disqo
  # Viewer gets the fields of SHOW FULL. It begins with LOCAL, because CLUSTER waits for a frozen node.
  class Viewer
    # If a node is silent, the reply may end with a note instead of a pair.
    # @rbs (Array[untyped] | Hash[String, untyped]) -> Hash[String, untyped]
    def self.fields(reply) = reply.is_a?(Hash) ? reply : reply.each_slice(2).select { |pair| pair.size == 2 }.to_h

    # @rbs (Router, Numeric) -> void
    def initialize(router, limit)
      @router = router
      @limit = limit
    end

    # Any copy is enough for a worker, which needs only the options of its job.
    # @rbs (Job) -> Hash[String, untyped]?
    def nearest_copy(job)
      each_copy(job.id, job.node) do |copy, node|
        shown = copy || ask_cluster(node, job.id)
        return shown if shown.is_a?(Hash)
      end
      nil
    end

    # Returns the job as its owner sees it.
    # @rbs (String) -> Hash[String, untyped]?
    def current(id)
      doubt = nil
      each_copy(id, nil) do |copy, node|
        shown = copy.nil? || may_be_copy?(copy) ? ask_cluster(node, id) : copy
        return as_single_node(shown) unless shown.is_a?(Error)
        return copy if shown.is_a?(Refused) && shown.permanent? # the user may not see the job's queue

        doubt ||= shown
      end
      raise doubt if doubt
    end

    private

    # Yields the fields at one node after another, or nil if it has no copy.
    # @rbs (String, Node?) { (Hash[String, untyped]?, Node) -> void } -> void
    def each_copy(id, origin)
      @router.each_reply(origin, ["SHOW", id, "FULL", "LOCAL"], @limit) do |reply, node|
        break if reply.is_a?(Refused) && reply.permanent?

        yield reply && Viewer.fields(reply), node unless reply.is_a?(Error)
      end
    end

    # @rbs (Node, String) -> (Hash[String, untyped] | Error)?
    def ask_cluster(node, id)
      reply = @router.ask(node, [["SHOW", id, "FULL", "CLUSTER"]], @limit).first
      reply.is_a?(Enumerable) ? Viewer.fields(reply) : reply
    end

    # A node calls its copy of a queued job active.
    # @rbs (Hash[String, untyped]) -> bool
    def may_be_copy?(job) = job["state"] == "active" && !job.key?("worker-addr") && job["nodes-delivered"].size > 1

    # An acknowledged job has ended, but stays while a holder is down. Only CLUSTER has the state delayed.
    # @rbs (Hash[String, untyped]?) -> Hash[String, untyped]?
    def as_single_node(job)
      return if job.nil? || job["state"] == "acked"

      job["state"] == "delayed" ? job.merge("state" => "active") : job
    end
  end
  private_constant :Viewer
end

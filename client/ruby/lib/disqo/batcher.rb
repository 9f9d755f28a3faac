# frozen_string_literal: true

module Disqo
  # Batcher lets the threads that need a round trip at the same moment share one. The first thread lets the other
  # runnable threads go ahead, and then acts for all that have joined it. A thread that fills the batch acts at once.
  # So batches grow when the processor is busy, and no thread waits for a timer or for the reply to another batch.
  class Batcher
    # ended is a queue that is closed when the results are there. sleepers counts the threads that wait for it.
    Batch = Struct.new(:items, :results, :ended, :sleepers)

    # The block takes up to size items, and returns their results in the same order.
    # @rbs (Integer) { (Array[untyped]) -> Array[untyped] } -> void
    def initialize(size, &action)
      @size = size
      @action = action
      @mutex = Mutex.new
      @open = nil # the batch that threads can join
      @waking = 0 # threads whose batch has ended, and that have not run since
      @due = ConditionVariable.new # none of them is left, or the open batch is full
    end

    # Returns the result for this item, or nil if the block has raised an error in another thread.
    # @rbs (untyped) -> untyped
    def call(item)
      batch = index = acts = nil
      @mutex.synchronize do
        batch = @open ||= Batch.new([], [], Queue.new, 0)
        index = batch.items.push(item).size - 1
        acts = batch.items.size == @size && close(batch)
      end
      acts ||= index.zero? && gather(batch)
      acts ? lead(batch) : follow(batch)
      batch.results[index]
    end

    private

    # Returns whether the batch was still open. The caller holds the lock.
    # @rbs (Batch) -> bool
    def close(batch)
      return false unless @open.equal?(batch)

      @open = nil
      @due.broadcast
      true
    end

    # Returns whether this thread has closed the batch. Thread.pass alone would miss the threads that the system has not
    # scheduled yet, and batches would fall apart.
    # @rbs (Batch) -> bool
    def gather(batch)
      Thread.pass
      closed = @mutex.synchronize do
        @due.wait(@mutex) if @waking.positive? && @open.equal?(batch)
        close(batch)
      end
    ensure
      finish(batch) if closed.nil? && @mutex.synchronize { close(batch) } # the thread was interrupted
    end

    # @rbs (Batch) -> void
    def lead(batch)
      batch.results = @action.call(batch.items)
    ensure
      finish(batch)
    end

    # @rbs (Batch) -> void
    def finish(batch)
      @mutex.synchronize do
        @waking += batch.sleepers
        batch.ended.close
      end
    end

    # @rbs (Batch) -> void
    def follow(batch)
      return unless @mutex.synchronize { batch.sleepers += 1 unless batch.ended.closed? }

      begin
        batch.ended.pop
      ensure
        @mutex.synchronize do
          batch.sleepers -= 1
          @waking -= 1 if batch.ended.closed?
          @due.broadcast if @waking.zero?
        end
      end
    end
  end
  private_constant :Batcher
end

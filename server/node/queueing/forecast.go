package queueing

import (
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// CheckAddition returns why a queue would refuse a job after the earlier commands of a transaction. It sets Unheld in the spec.
func (qs *Queues) CheckAddition(spec *model.Spec, after *model.Outlook) (refused error) {
	spec.Unheld = qs.unheld(spec.Queue)
	qs.shards.ApplyUnlogged(qs.shards.ByQueue(spec.Queue), func(s *store.Shard, _ unit.Millis, _ *model.Effects) { refused = s.Queues.CheckAddition(spec, after) })
	return refused
}

// CheckInsert returns an error if a list takes no element between others.
func (qs *Queues) CheckInsert(name []byte) (refused error) {
	qs.shards.ApplyUnlogged(qs.shards.ByQueue(name), func(s *store.Shard, _ unit.Millis, _ *model.Effects) { refused = s.Queues.CheckInsert(name) })
	return refused
}

// CheckCopies returns why too few nodes can hold new elements of a list. See model.Spec for replaces.
func (qs *Queues) CheckCopies(name []byte, replaces bool) error {
	return qs.planPush(&model.Spec{Queue: name, Replaces: replaces})
}

// BlocksPop reports whether a pause, a limit or ORDERED keeps a pop from the jobs of a queue.
func (qs *Queues) BlocksPop(name []byte, side model.Side) (blocks bool) {
	qs.shards.ApplyUnlogged(qs.shards.ByQueue(name), func(s *store.Shard, now unit.Millis, _ *model.Effects) { blocks = s.Queues.BlocksPop(now, name, side) })
	return blocks
}

package leader

import (
	"slices"

	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// offer has elements that a follower holds.
type offer struct {
	from nodeset.Node
	ids  []jobid.ID
}

// request returns those of some wanted elements that no other follower was asked for.
func (ps *pass) request(from nodeset.Node, wanted []jobid.ID) (first []jobid.ID) {
	if ps.requested == nil {
		ps.requested = map[jobid.ID]bool{}
	}
	later := offer{from: from}
	for _, id := range wanted {
		if ps.requested[id] {
			later.ids = append(later.ids, id)
		} else {
			ps.requested[id] = true
			first = append(first, id)
		}
	}
	if len(later.ids) > 0 {
		ps.reserve = append(ps.reserve, later)
	}
	ps.wanted = true
	return first
}

// receiveOffer asks a follower for the elements that this node does not know.
//
// Invariant: a pass asks only one follower at a time for an element. If the AOF has no space, another pass follows.
func (l *Leader) receiveOffer(from nodeset.Node, m *wire.Gather) {
	var wanted []jobid.ID
	var failed error
	for ids := m.IDs; len(ids) > 0 && l.Leads(); {
		sh, batch := l.shards.FirstBatch(ids)
		ids = ids[len(batch):]
		failed = shards.FirstError(failed, l.shards.Apply(sh, shards.ForJobs(len(batch)), &shards.AOFPos{}, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
			wanted = s.Gathering.Wanted(now, from, batch, wanted, fx)
		}))
	}
	if failed != nil {
		l.NoteIncomplete()
	}
	if len(wanted) == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if ps := l.gather.pass; ps != nil && ps.step != 0 {
		wanted = ps.request(from, wanted)
	}
	if len(wanted) > 0 {
		l.sendGather(nodeset.Of(from), &wire.Gather{Step: wire.Want, IDs: wanted}, nil)
	}
}

// useReserve is called at the end of a round. If the copies that were asked for should be here, it asks other followers for those
// that are not.
func (l *Leader) useReserve(ps *pass) {
	l.mu.Lock()
	var reserve []offer
	switch {
	case ps.round.failed: // all offer again
		ps.requested = nil
		ps.reserve = nil
	case ps.step == wire.AskCopies:
		reserve = ps.reserve
		ps.requested = nil
		ps.reserve = nil
		reserve = slices.DeleteFunc(reserve, func(o offer) bool { return !ps.asked.Has(o.from) })
	}
	l.mu.Unlock()
	for _, o := range reserve {
		l.receiveOffer(o.from, &wire.Gather{IDs: o.ids})
	}
}

// receiveChangeCounts takes over the change counts of a follower, which may have been the leader.
//
// Invariant: they come before the end of the follower's answer, so the leader has them when its pass ends.
func (l *Leader) receiveChangeCounts(counts [][]byte) {
	for i := range min(len(counts), len(l.shards.All())) {
		l.shards.ApplyUnlogged(l.shards.All()[i], func(s *store.Shard, _ unit.Millis, _ *model.Effects) { s.Queues.MergeChangeCounts(counts[i]) })
	}
}

// receivePastElements notes the elements that have ended at a follower.
//
// Invariant: they come before the end of the follower's answer, so a new leader has them before it gets a repeated push.
func (l *Leader) receivePastElements(byShard [][]byte) {
	for i := range min(len(byShard), len(l.shards.All())) {
		if len(byShard[i]) > 0 {
			l.shards.ApplyUnlogged(l.shards.All()[i], func(s *store.Shard, now unit.Millis, _ *model.Effects) { s.PastElements.Merge(now, byShard[i]) })
		}
	}
}

package queueing

import (
	"slices"

	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/planted"
)

// PushMark goes with the pushes of a forwarded command, so that a second attempt adds no element again.
// See store/internal/protocol/list_repeats.go.
type PushMark struct {
	jobid.Seed       // its node is the leader of the first attempt
	TriedAt    int64 // when an attempt began that may have run, in milliseconds; 0: there was none
}

// NewPushMark returns the mark for a first attempt at a peer. ok is false if there is no link to that peer.
func (qs *Queues) NewPushMark(leader uint16) (m PushMark, ok bool) {
	if !qs.peers.View().Connected.Has(leader) {
		return m, false
	}
	id := qs.peers.Index.ID(leader)
	m.Random, m.Node = [2]uint64{qs.peers.Self.Rand(), qs.peers.Self.Rand()}, [4]byte(id[:])
	return m, true
}

// pushOnce pushes elements whose ids come from the mark, so that a push which is repeated after a failover adds nothing twice. It
// advances the seed.
func (qs *Queues) pushOnce(p *Push, g Growth, logged *shards.AOFPos) (length, waiting int, err error) {
	specs, hash := []store.Spec{p.Spec}, jobid.Hash16(p.Queue) // one fits on the stack
	if len(p.Bodies) > 1 {
		specs = slices.Repeat(specs, len(p.Bodies))
	}
	if planted.Is(planted.RepeatedPush) {
		p.Mark.Random[0] = qs.peers.Self.Rand()
	}
	for i, body := range p.Bodies {
		p.ID = p.Mark.Next(hash, p.TTL, p.Retry == 0)
		specs[i].ID, specs[i].Body = p.ID, body
	}
	earlier := qs.earlierAttempt(p.Mark, &p.ID)
	var refused error
	err = qs.shards.ApplyTo(p.Queue, qs.shards.ByHash(hash), forNew(&p.Spec, g.AOFBytes), logged, func(s *store.Shard, now int64, fx *store.Effects) {
		length, waiting, refused = s.PushOnce(now, specs, p.Existing, earlier, fx)
	})
	return length, waiting, shards.FirstError(qs.gate.CountDisk(err), refused)
}

// earlierAttempt returns what a mark, which may be nil, says about that. id is one that the mark has made.
func (qs *Queues) earlierAttempt(m *PushMark, id *jobid.ID) store.Attempt {
	if m == nil || m.TriedAt == 0 {
		return store.Attempt{}
	}
	return store.Attempt{At: m.TriedAt, Leader: qs.peers.CreatorOf(id, qs.peers.View().Known)}
}

package queueing

import (
	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
)

// AddMemberGrowth is AddGrowth for members, each of which may replace an earlier job.
func (qs *Queues) AddMemberGrowth(g *Growth, queue []byte, members [][]byte) {
	qs.AddGrowth(g, queue, members)
	g.memory += int64(len(members)) * store.MemberCost
	g.AOFBytes += len(members) * (store.MemberSize + aof.RecordOverhead + qs.removalSize(queue))
}

// AddMembers is Push for a sorted set. p.Bodies are the names of the members, and it sets their ids.
func (qs *Queues) AddMembers(p *Push, members []store.Member, how store.Scoring, logged *shards.AOFPos) (r store.Scored, err error) {
	var g Growth
	if qs.AddMemberGrowth(&g, p.Queue, p.Bodies); !qs.shards.Held() && !qs.HasMemory(g) {
		return r, shards.ErrMemory
	}
	if err := qs.planPush(&p.Spec); err != nil {
		return r, err
	}
	hash := jobid.Hash16(p.Queue)
	for i := range members {
		if m := &members[i]; p.Mark != nil {
			m.NewID, m.ChangedID = p.Mark.Next(hash, p.TTL, false), p.Mark.Next(hash, p.TTL, false)
		} else {
			m.NewID = qs.peers.Self.NewJobID(hash, p.TTL, false)
			m.ChangedID = m.NewID
		}
	}
	earlier := qs.earlierAttempt(p.Mark, &members[0].NewID)
	var refused error
	err = qs.shards.Apply(qs.shards.ByHash(hash), shards.Reservation{Bytes: g.AOFBytes, Class: aof.Ordinary}, logged, func(s *store.Shard, now int64, fx *store.Effects) {
		r, refused = s.AddMembers(now, &p.Spec, members, how, earlier, fx)
	})
	return r, shards.FirstError(err, refused)
}

// PrepareMembers returns why a queue cannot get members, apart from what PreparePush says. It needs a Hold.
func (qs *Queues) PrepareMembers(name []byte) (refused error) {
	qs.shards.ApplyUnlogged(qs.shards.ByQueue(name), func(s *store.Shard, now int64, _ *store.Effects) { refused = s.PrepareMembers(now, name) })
	return refused
}

// RemoveMembers deletes members of a sorted set in one step, and returns how many it had.
func (qs *Queues) RemoveMembers(name []byte, members [][]byte, logged *shards.AOFPos) (removed int, err error) {
	var refused error
	need := shards.Reservation{Bytes: min(len(members)*qs.removalSize(name), shards.AtomicAOFBytes), Class: aof.Urgent}
	err = qs.shards.Apply(qs.shards.ByQueue(name), need, logged, func(s *store.Shard, now int64, fx *store.Effects) {
		removed, refused = s.RemoveMembers(now, name, members, fx)
	})
	return removed, shards.FirstError(err, refused)
}

// RemoveRanks deletes n members of a sorted set, from a rank on. They must exist. It needs a Hold.
func (qs *Queues) RemoveRanks(name []byte, from, n int) error {
	return qs.remove(name, n, func(int) (store.Side, int) { return store.Lowest, from })
}

// Members calls yield with n members of a sorted set, from a rank on, until yield returns false. They must exist. yield runs under the
// shard's lock. It needs a Hold.
func (qs *Queues) Members(name []byte, side store.Side, from, n int, yield func(member []byte, score float64) bool) {
	for more, end := true, from+n; more && from < end; {
		batchEnd := min(end, from+listBatch)
		err := qs.shards.ReadSet(name, func(set *store.SortedSet) {
			set.Range(side, from, func(member []byte, score float64) bool {
				more, from = yield(member, score), from+1
				return more && from < batchEnd
			})
		})
		more = more && err == nil
	}
}

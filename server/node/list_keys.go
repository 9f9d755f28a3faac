package node

import (
	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// The methods in this file are about a list as a whole: when it expires, and whether it has changed.

// SetExpiry sets when a list expires, in milliseconds of the node's clock; 0: never. It needs a Hold.
func (n *Node) SetExpiry(name []byte, at int64) error {
	return n.apply(n.byQueue(name), reservation{changeSize + len(name), aof.Urgent}, nil,
		func(s *store.Shard, now int64, fx *store.Effects) { s.SetExpiry(now, name, at, fx) })
}

// ExpiresAt returns when a list expires; 0 if it does not, or is empty.
func (n *Node) ExpiresAt(name []byte) (at int64) {
	n.readSettled(n.byQueue(name), func(s *store.Shard) { at = s.ExpiresAt(name) })
	return at
}

// ExpireLists deletes the lists whose time has come. The timers do that too, but a command must not see one a moment later.
// It must not be called in a Hold.
func (n *Node) ExpireLists() {
	if n.expiringShards.Load() == 0 {
		return
	}
	now := n.clock.Now()
	for i := range n.shards {
		sh := &n.shards[i]
		at := sh.nextExpiry.Load()
		for more := at != 0 && at <= now; more; {
			more = false // also if the log has no space
			_ = n.apply(sh, forJobs(listBatch), &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) { more = s.ExpireLists(now, listBatch, fx) })
		}
	}
}

// tellExpired tells holders that were away which elements have expired meanwhile. If the log has no space, the next call does.
func (n *Node) tellExpired() {
	for i := range n.shards {
		sh, some := &n.shards[i], false
		if sh.read(func(s *store.Shard) { some = s.HasExpired() }); some {
			_ = n.apply(sh, forJobs(listBatch), &LogPos{}, (*store.Shard).TellExpired)
		}
	}
}

// Version describes a list at a moment; see WATCH.
type Version struct {
	Source uint64 // the process and epoch in which Change counts
	store.Version
}

// Version returns the version of a list.
func (n *Node) Version(name []byte) (v Version) {
	v.Source = n.startID + n.Epoch()
	n.readSettled(n.byQueue(name), func(s *store.Shard) { v.Version = s.Version(name) })
	return v
}

// ChangedSince reports whether a list has changed since it had a version. If that is from another leader, the digests
// decide.
func (n *Node) ChangedSince(name []byte, v Version) (changed bool) {
	if now := n.Version(name); now.Source != v.Source {
		return now.Digest != v.Digest
	}
	n.readSettled(n.byQueue(name), func(s *store.Shard) { changed = s.ChangedSince(name, v.Version) })
	return changed
}

// sendChangeCounts is called when a question is answered. If the leader gathers all lists, it gets their versions too.
func (n *Node) sendChangeCounts(t *task) {
	if t.question.Step != wire.AskAll {
		return
	}
	m := &wire.Gather{Step: wire.Counted}
	for i := range n.shards {
		n.shards[i].read(func(s *store.Shard) { m.Names = append(m.Names, s.ChangeCounts()) })
	}
	n.sendGather(store.SetOf(t.from), m, nil)
}

// receiveChangeCounts takes over the change counts of a follower, which may have been the leader.
func (n *Node) receiveChangeCounts(counts [][]byte) {
	for i := range min(len(counts), len(n.shards)) {
		n.applyUnlogged(&n.shards[i], func(s *store.Shard, _ int64, _ *store.Effects) { s.MergeChangeCounts(counts[i]) })
	}
}

// Touch counts as a change of a list, if it has jobs.
func (n *Node) Touch(name []byte) {
	n.applyUnlogged(n.byQueue(name), func(s *store.Shard, _ int64, _ *store.Effects) { s.Touch(name) })
}

// noteLists is called after a change of a shard, under its lock. It publishes what commands must know without the lock.
func (n *Node) noteLists(sh *shard) {
	if has := sh.store.HasLists(); has != sh.hasLists.Load() {
		sh.hasLists.Store(has)
		n.listShards.Add(plusOrMinus(has))
	}
	if has := sh.store.HasStrays(); has != sh.hasStrays.Load() {
		sh.hasStrays.Store(has)
	}
	if at, was := sh.store.NextExpiry(), sh.nextExpiry.Load(); at != was {
		if sh.nextExpiry.Store(at); at == 0 || was == 0 {
			n.expiringShards.Add(plusOrMinus(at != 0))
		}
	}
}

func plusOrMinus(plus bool) int32 {
	if plus {
		return 1
	}
	return -1
}

// clockWasSet is by how many milliseconds the system's clock must differ from the node's, so that it counts as set.
const clockWasSet = 1000

// SystemAhead returns by how many milliseconds the system's clock is ahead of the node's.
func (n *Node) SystemAhead() int64 {
	if ahead := n.clock.System() - n.clock.Now(); max(ahead, -ahead) > clockWasSet {
		return ahead
	}
	return 0
}

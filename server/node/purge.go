package node

import (
	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/store"
)

// purgeBatch is how many jobs or keys a purge looks at before it releases the shard's lock for a moment.
const purgeBatch = 256

// Purge deletes the jobs of a queue that belong to the given classes now, and returns how many. Unless those are all classes,
// it spares the copies of jobs that other nodes have. Other nodes that hold them
// delete them, too. With bcast, all peers also purge their own jobs of the queue. They keep a job if it was created
// after this moment by their clock or by the clock of this node.
//
// A purge of all classes also frees the keys that FOR keeps of finished jobs. If there are any, all nodes free theirs,
// also without bcast: a key is taken as long as one node has it.
func (n *Node) Purge(name []byte, classes store.Classes, bcast bool, logged *LogPos) (deleted int, err error) {
	if classes == store.Purgeable {
		classes |= store.PurgeKeys
	}
	sh := n.byQueue(name)
	var p *store.Purging
	var refused error
	err = n.apply(sh, reservation{}, logged, func(s *store.Shard, now int64, fx *store.Effects) {
		if p = s.BeginPurge(now, name, classes); !bcast {
			return
		}
		if refused = s.MaySet(name); refused == nil {
			s.PurgeElsewhere(name, classes, now, fx)
			s.PurgeArrivals(now, p)
		}
	})
	if err = firstError(err, refused); err != nil {
		return 0, err
	}
	for done := false; err == nil && !done; {
		err = n.apply(sh, forJobs(purgeBatch), logged,
			func(s *store.Shard, now int64, fx *store.Effects) { done = s.PurgeStep(now, p, purgeBatch, fx) })
	}
	switch {
	case err != nil:
	case bcast:
		err = n.endBroadcastPurge(p, classes, logged)
	case p.Freed > 0 && n.Size() > 1:
		err = n.endBroadcastPurge(p, store.PurgeKeys, logged)
	}
	return p.Deleted, err
}

// endBroadcastPurge notes that this node has done a purge that all nodes do. It announces the purge, perhaps a second time: a link
// that began during the purge has not carried the first message, and the setting was not there yet to be repeated.
func (n *Node) endBroadcastPurge(p *store.Purging, classes store.Classes, logged *LogPos) error {
	name := []byte(p.Queue)
	return n.apply(n.byQueue(name), reservation{changeSize + len(name), aof.Urgent}, logged,
		func(s *store.Shard, _ int64, fx *store.Effects) {
			s.NotePurge(name, classes, p.ToldAt, fx)
			s.PurgeElsewhere(name, classes, p.ToldAt, fx)
		})
}

// One upkeep deletes about peerPurgeJobs jobs and keys for the purges of peers. Each step counts as peerPurgeStep more.
const (
	peerPurgeJobs = 32 << 10
	peerPurgeStep = 8
)

// runPeerPurges continues the purges that peers asked for. The shards take turns. more says that the next call may
// have work left.
func (n *Node) runPeerPurges() (more bool) {
	more = true
	for left := peerPurgeJobs; more && left > 0; {
		more = false
		for i := range n.shards {
			nameLen, waits := 0, false
			if n.shards[i].read(func(s *store.Shard) { nameLen, waits = s.NextPurge(n.clock.Now()) }); !waits {
				continue
			}
			need := forJobs(purgeBatch + 1)
			need.bytes += nameLen
			err := n.apply(&n.shards[i], need, &LogPos{},
				func(s *store.Shard, now int64, fx *store.Effects) {
					left -= peerPurgeStep + s.ContinuePurges(now, purgeBatch, fx)
				})
			if err != nil {
				return false // the log has no space: try again at the next upkeep
			}
			more = true
		}
	}
	return more
}

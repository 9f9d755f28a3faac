package node

import (
	"slices"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
)

// Add adds a job and returns its id. It sets ID, External and Unheld in the spec, and Repl and Sync if they are 0: see
// fillCopies.
//
// With async, the producer does not wait for copies, but there must be enough nodes for them.
//
// If waits is true, the producer must wait for copies. The spec's Adder is called when enough nodes hold the job. GiveUp
// ends the wait earlier.
//
// If the key of the job belongs to another one, the error is *Taken, here or for the Adder.
//
// Errors are *replication.Shortage, those of store.Shard.Add, and those of a log without space.
func (n *Node) Add(spec *store.Spec, async bool, logged *LogPos) (id store.ID, waits bool, err error) {
	lowMemory := n.MemoryLevel() > 0
	if err = n.plan(spec, async, lowMemory); err != nil {
		return store.ID{}, false, err
	}
	if spec.External && n.Rules().For(spec.Queue).Ordered() { // later jobs must wait for this one, so this node must hold it
		if spec.External = false; lowMemory {
			return store.ID{}, false, ErrNoMemoryForOrder
		}
	}
	spec.ID = n.newID(store.Hash16(spec.Queue), spec.TTL, spec.Retry == 0)
	need := reservation{spec.PutSize() + aof.RecordOverhead + changeSize, aof.Ordinary}
	var refused error
	err = n.apply(n.byHash(spec.ID.Hash()), need, logged,
		func(s *store.Shard, now int64, fx *store.Effects) { waits, refused = s.Add(now, spec, fx) })
	return spec.ID, waits, firstError(err, refused)
}

// addClaimed adds a job whose key is free.
func (n *Node) addClaimed(c *store.Claimed) {
	sh, need := n.byHash(c.ID.Hash()), reservation{c.Size + 2*aof.RecordOverhead + changeSize, aof.Ordinary}
	add := func(refused error) change {
		return func(s *store.Shard, now int64, fx *store.Effects) { s.AddClaimed(now, &c.ID, refused, fx) }
	}
	if err := n.apply(sh, need, &LogPos{}, add(nil)); err != nil {
		n.applyUnlogged(sh, add(err))
	}
}

// Logged returns the position after everything that is in the log now.
func (n *Node) Logged() LogPos {
	if j := n.journal.Load(); j != nil {
		return LogPos{j, j.log.End()}
	}
	return LogPos{}
}

// plan decides how many nodes hold a new job. An error says why there are too few nodes.
func (n *Node) plan(spec *store.Spec, async, lowMemory bool) error {
	n.fillCopies(spec)
	copies := spec.Sync
	if async {
		copies, spec.Sync = spec.Repl, 1
	}
	leaving := n.Leaving()
	spec.External, spec.Unheld = leaving || lowMemory, n.unheld(spec.Queue)
	view := n.peers.view.Load()
	_, err := replication.Plan(replication.Situation{
		Copies: int(copies), Reachable: view.Reachable.Len(), Full: view.Full.Len(), Leaving: leaving, LowMemory: lowMemory,
	})
	return err
}

// newID returns the id for a new job of the queue with that hash.
func (n *Node) newID(hash uint16, ttl uint32, atMostOnce bool) store.ID {
	return jobid.New(hash, [2]uint64{n.rand(), n.rand()}, n.identity.Load().idPrefix, ttl, atMostOnce)
}

// fillCopies sets Repl and Sync if they are 0. If the producer set neither, Sync counts only peers whose links answer,
// so that an unreachable node does not block producers. If the producer set only Repl, Sync is the same.
func (n *Node) fillCopies(spec *store.Spec) {
	switch {
	case spec.Repl == 0:
		spec.Repl, spec.DefaultRepl = uint16(n.DefaultCopies()), true
		if spec.Sync == 0 {
			spec.Sync = n.reachableSync()
		}
	case spec.Sync == 0:
		spec.Sync = spec.Repl
	}
	spec.Sync = min(spec.Sync, spec.Repl)
}

// reachableSync returns the default of Sync, or the number of nodes that can confirm a job now if that is less.
func (n *Node) reachableSync() uint16 {
	return uint16(min(int(n.defaultSync.Load()), 1+n.peers.view.Load().Linked.Len()))
}

// GiveUp ends the wait for copies of a new job, because its producer does not wait any longer. The job is then treated
// as acknowledged. confirmed is the number of nodes that held it. silent names the nodes that were asked and did not
// answer.
//
// ok is false if the wait had ended already, or enough nodes hold the job. An error means that the log had no space: the
// wait continues.
func (n *Node) GiveUp(id *store.ID, logged *LogPos) (confirmed int, silent []string, ok bool, err error) {
	var set store.Set
	err = n.onJob(id, logged, func(s *store.Shard, now int64, fx *store.Effects) {
		confirmed, set, ok = s.GiveUp(now, id, fx)
	})
	silent = n.Names(set)
	slices.Sort(silent)
	return confirmed, silent, ok, err
}

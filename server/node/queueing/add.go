package queueing

import (
	"errors"
	"slices"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
)

// ErrNoMemoryForOrder is an error of Add. Its text is for clients.
var ErrNoMemoryForOrder = errors.New("the leader must hold all jobs of an ORDERED queue, and is above 75% of its maxmemory: raise that, or consume jobs")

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
// Errors are *replication.Shortage, those of store.Shard.Add, and those of an AOF without space.
func (qs *Queues) Add(spec *store.Spec, async bool, logged *shards.AOFPos) (id jobid.ID, waits bool, err error) {
	lowMemory := qs.shards.MemoryLevel() > 0
	if err = qs.plan(spec, async, lowMemory); err != nil {
		return jobid.ID{}, false, err
	}
	if spec.External && qs.rules.Book().For(spec.Queue).Ordered() { // later jobs must wait for this one, so this node must hold it
		if spec.External = false; lowMemory {
			return jobid.ID{}, false, ErrNoMemoryForOrder
		}
	}
	spec.ID = qs.peers.Self.NewJobID(jobid.Hash16(spec.Queue), spec.TTL, spec.Retry == 0)
	need := shards.Reservation{Bytes: spec.PutSize() + aof.RecordOverhead + shards.ChangeSize, Class: aof.Ordinary}
	var refused error
	err = qs.shards.Apply(qs.shards.ByHash(spec.ID.Hash()), need, logged,
		func(s *store.Shard, now int64, fx *store.Effects) { waits, refused = s.Add(now, spec, fx) })
	return spec.ID, waits, shards.FirstError(err, refused)
}

// AddClaimed adds a job whose key is free.
func (qs *Queues) AddClaimed(c *store.Claimed) {
	sh, need := qs.shards.ByHash(c.ID.Hash()), shards.Reservation{Bytes: c.Size + 2*aof.RecordOverhead + shards.ChangeSize, Class: aof.Ordinary}
	add := func(refused error) shards.Change {
		return func(s *store.Shard, now int64, fx *store.Effects) { s.AddClaimed(now, &c.ID, refused, fx) }
	}
	if err := qs.shards.Apply(sh, need, &shards.AOFPos{}, add(nil)); err != nil {
		qs.shards.ApplyUnlogged(sh, add(err))
	}
}

// plan decides how many nodes hold a new job. An error says why there are too few nodes.
func (qs *Queues) plan(spec *store.Spec, async, lowMemory bool) error {
	qs.fillCopies(spec)
	copies := spec.Sync
	if async {
		copies, spec.Sync = spec.Repl, 1
	}
	leaving := qs.peers.Self.Leaving()
	spec.External, spec.Unheld = leaving || lowMemory, qs.unheld(spec.Queue)
	view := qs.peers.View()
	_, err := replication.Plan(replication.Situation{
		Copies: int(copies), Reachable: view.Reachable.Len(), Full: view.Full.Len(), Leaving: leaving, LowMemory: lowMemory,
	})
	return err
}

// fillCopies sets Repl and Sync if they are 0. If the producer set neither, Sync counts only peers whose links answer,
// so that an unreachable node does not block producers. If the producer set only Repl, Sync is the same.
func (qs *Queues) fillCopies(spec *store.Spec) {
	switch {
	case spec.Repl == 0:
		spec.Repl, spec.DefaultRepl = uint16(qs.DefaultCopies()), true
		if spec.Sync == 0 {
			spec.Sync = qs.ReachableSync()
		}
	case spec.Sync == 0:
		spec.Sync = spec.Repl
	}
	spec.Sync = min(spec.Sync, spec.Repl)
}

// ReachableSync returns the default of Sync, or the number of nodes that can confirm a job now if that is less. Under the majority
// rule, it is at least a majority.
func (qs *Queues) ReachableSync() uint16 {
	return uint16(max(min(int(qs.defaultSync.Load()), 1+qs.peers.View().Linked.Len()), qs.peers.Voters()/2+1))
}

// GiveUp ends the wait for copies of a new job, because its producer does not wait any longer. The job is then treated
// as acknowledged. confirmed is the number of nodes that held it. silent names the nodes that were asked and did not
// answer.
//
// ok is false if the wait had ended already, or enough nodes hold the job. An error means that the AOF had no space: the
// wait continues.
func (qs *Queues) GiveUp(id *jobid.ID, logged *shards.AOFPos) (confirmed int, silent []string, ok bool, err error) {
	var set nodeset.Set
	err = qs.shards.OnJob(id, logged, func(s *store.Shard, now int64, fx *store.Effects) {
		confirmed, set, ok = s.GiveUp(now, id, fx)
	})
	silent = qs.peers.Names(set)
	slices.Sort(silent)
	return confirmed, silent, ok, err
}

// DefaultCopies returns how many nodes hold a job if its producer does not name a number.
func (qs *Queues) DefaultCopies() int { return min(int(qs.defaultRepl.Load()), qs.peers.Size()) }

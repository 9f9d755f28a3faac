package queueing

import (
	"slices"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// The values of the argument async.
const (
	Async        = true
	AwaitsCopies = false
)

// Add adds a job and returns its id. It sets ID, External, Reserve and Unheld in the spec, and Repl and Sync if they are 0: see
// fillCopies.
//
// With async, the producer does not wait for copies, but there must be enough nodes for them.
//
// If waits is true, the producer must wait for copies. The spec's Adder is called when enough nodes hold the job. GiveUp
// ends the wait earlier.
//
// If the key of the job belongs to another one, the error is *Taken, here or for the Adder.
//
// Errors are *replication.Shortage, those of admission.Gate.Admit and store.Shard.Add, and those of an AOF without space.
func (qs *Queues) Add(spec *model.Spec, async bool, logged *shards.AOFPos) (id jobid.ID, waits bool, err error) {
	if err = qs.place(spec, async, store.ElementCost(len(spec.Body))); err != nil {
		return jobid.ID{}, false, err
	}
	spec.ID = qs.peers.Self.NewJobID(jobid.Hash16(spec.Queue), spec.TTL, spec.Retry == 0)
	need := forNew(spec, spec.PutSize()+aof.RecordOverhead+shards.ChangeSize)
	var refused error
	err = qs.shards.Apply(qs.shards.ByHash(spec.ID.Hash()), need, logged,
		func(s *store.Shard, now unit.Millis, fx *model.Effects) { waits, refused = s.Add(now, spec, fx) })
	return spec.ID, waits, shards.FirstError(qs.gate.CountDisk(err), refused)
}

// AddClaimed adds jobs whose keys are free. If they are in one shard and the AOF has space for all, they share a change.
func (qs *Queues) AddClaimed(jobs []model.Claimed) {
	sh := qs.shards.ByHash(jobs[0].ID.Hash())
	need := shards.Reservation{Class: aof.FollowUp}
	oneShard := true
	for i := range jobs {
		need.Bytes += jobs[i].Size + 2*aof.RecordOverhead + shards.ChangeSize
		oneShard = oneShard && qs.shards.ByHash(jobs[i].ID.Hash()) == sh
		if !jobs[i].Reserve {
			need.Class = aof.Ordinary
		}
	}
	add := func(refused error) shards.Change {
		return func(s *store.Shard, now unit.Millis, fx *model.Effects) {
			for i := range jobs {
				s.Claims.AddJob(now, &jobs[i].ID, refused, fx)
			}
		}
	}
	var err error
	if oneShard {
		err = qs.shards.Apply(sh, need, &shards.AOFPos{}, add(nil))
	}
	switch {
	case oneShard && err == nil:
	case len(jobs) == 1:
		qs.shards.ApplyUnlogged(sh, add(qs.gate.CountDisk(err)))
	default:
		for i := range jobs {
			qs.AddClaimed(jobs[i : i+1])
		}
	}
}

// fillCopies sets Repl and Sync if they are 0. If the producer set neither, Sync counts only peers whose links answer,
// so that an unreachable node does not block producers. If the producer set only Repl, Sync is the same.
func (qs *Queues) fillCopies(spec *model.Spec) {
	switch {
	case spec.Repl == 0:
		spec.Repl = uint16(qs.DefaultCopies())
		spec.DefaultRepl = true
		if spec.Sync == 0 {
			spec.Sync = 1
			spec.DefaultSync = true
			if spec.Repl > 1 {
				spec.Sync = qs.ReachableSync()
			}
		}
	case spec.Sync == 0:
		spec.Sync = spec.Repl
	}
	spec.Sync = min(spec.Sync, spec.Repl)
}

// ReachableSync returns the default of Sync, or the number of nodes that can confirm a job now if that is less. Under the majority
// rule, it is at least a majority.
func (qs *Queues) ReachableSync() uint16 {
	v := qs.peers.View()
	able := v.Available().Len()
	if v.Departure != model.Leaves { // a leaving node keeps no copy
		able++
	}
	sync := v.DefaultSync(min(int(qs.defaultSync.Load()), able), v.Full)
	return uint16(max(sync, qs.quorum()))
}

// quorum returns the fewest copies with which the majority rule confirms a job. Without that rule it is 1.
func (qs *Queues) quorum() int { return qs.peers.Voters()/2 + 1 }

// GiveUp ends the wait for copies of a new job, because its producer does not wait any longer. The job is then treated
// as acknowledged. confirmed is the number of nodes that held it. silent names the nodes that were asked and did not
// answer.
//
// ok is false if the wait had ended already, or enough nodes hold the job. An error means that the AOF had no space: the
// wait continues.
func (qs *Queues) GiveUp(id *jobid.ID, logged *shards.AOFPos) (confirmed int, silent []string, ok bool, err error) {
	var set nodeset.Set
	err = qs.shards.OnJob(id, logged, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
		confirmed, set, ok = s.GiveUp(now, id, fx)
	})
	if ok {
		qs.shards.LeaveLines(*id)
	}
	silent = qs.peers.Names(set)
	slices.Sort(silent)
	return confirmed, silent, ok, err
}

// KeepWaiting keeps a job that waits for copies from being withdrawn for lack of nodes.
func (qs *Queues) KeepWaiting(id *jobid.ID) {
	qs.shards.ApplyUnlogged(qs.shards.ByHash(id.Hash()), func(s *store.Shard, _ unit.Millis, _ *model.Effects) { s.KeepWaiting(id) })
}

// PromisedCopies returns how many nodes hold a job with the default copies when it is confirmed, if all nodes respond.
func (qs *Queues) PromisedCopies() int { return min(int(qs.defaultSync.Load()), qs.DefaultCopies()) }

// DefaultCopies returns how many nodes hold a job if its producer does not name a number.
func (qs *Queues) DefaultCopies() int { return min(int(qs.defaultRepl.Load()), qs.peers.Size()) }

package queueing

import (
	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/unit"
)

// Probe says what a node does besides looking for a job that is about to be restored. The values are part of the protocol between nodes.
type Probe uint8

// The probes.
const (
	OnlyLook  Probe = iota
	HurryAck        // see store.Shard.HurryAck
	ForceAck        // see store.Shard.ForceAck
	ForgetEnd       // see store.Shard.ForgetEnd

	confirmPresence Probe = 128 // plus the number of holders
)

// ConfirmPresence returns the probe for a job that so many nodes have called Present; see store.Shard.ConfirmPresence.
func ConfirmPresence(holders int) Probe {
	return confirmPresence + Probe(min(holders, int(confirmPresence)-1))
}

// probeBatch is how many jobs are looked for before the shard's lock is released for a moment.
const probeBatch = 256

// ProbeJobs returns what this node has of some jobs. There is a Probe for each. For mayUse, see store.Shard.Presence.
func (qs *Queues) ProbeJobs(ids []jobid.ID, probes []Probe, mayUse func(queue string) bool, logged *shards.AOFPos) (found []model.Presence, err error) {
	found = make([]model.Presence, len(ids))
	sync := qs.ReachableSync()
	for from, end := 0, 0; from < len(ids) && err == nil; from = end {
		sh := qs.shards.ByHash(ids[from].Hash())
		for end < min(len(ids), from+probeBatch) && qs.shards.ByHash(ids[end].Hash()) == sh {
			end++
		}
		err = qs.shards.Apply(sh, shards.ForJobs(end-from), logged, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
			for i := from; i < end; i++ {
				found[i] = s.Presence(now, &ids[i], mayUse)
				switch {
				case found[i] == model.Unsettled && probes[i] == HurryAck:
					s.HurryAck(now, &ids[i], fx)
				case found[i] == model.Unsettled && probes[i] == ForceAck:
					s.ForceAck(now, &ids[i], fx)
				case found[i] == model.Absent && probes[i] == ForgetEnd:
					found[i] = s.ForgetEnd(&ids[i], fx)
				case found[i] == model.Present && probes[i] >= confirmPresence:
					found[i] = s.ConfirmPresence(now, &ids[i], uint16(probes[i]-confirmPresence), sync)
				}
			}
		})
	}
	logged.Add(qs.shards.Logged()) // a crash must not bring back an acknowledgement that was dropped earlier
	return found, err
}

// PreviewRestore returns what Restore would find. It does not look at memory and quotas.
func (qs *Queues) PreviewRestore(spec *model.Spec) (found model.Presence, err error) {
	qs.shards.ByHash(spec.ID.Hash()).Read(func(s *store.Shard) { found, err = s.PreviewRestore(qs.clock.Now(), spec) })
	return found, err
}

// Restore is Add for a spec with ID and Restored. It adds the job only if found is model.Absent.
func (qs *Queues) Restore(spec *model.Spec, logged *shards.AOFPos) (found model.Presence, waits bool, err error) {
	if err = qs.placeRestored(spec); err != nil {
		if found, _ = qs.PreviewRestore(spec); found != model.Absent { // it needs no room
			err = nil
		}
		return found, false, err
	}
	size := spec.PutSize() + record.HeadStartSize + record.YieldSize + model.FailureSize(spec.Restored.Failure)
	need := forNew(spec, size+4*aof.RecordOverhead+2*shards.ChangeSize+len(spec.Queue))
	var refused error
	err = qs.shards.Apply(qs.shards.ByHash(spec.ID.Hash()), need, logged,
		func(s *store.Shard, now unit.Millis, fx *model.Effects) {
			found, waits, refused = s.Restore(now, spec, fx)
		})
	return found, waits, shards.FirstError(qs.gate.CountDisk(err), refused)
}

// placeRestored decides which nodes hold a job, as for the command that has made it. This cluster may be smaller than the job's first one.
func (qs *Queues) placeRestored(spec *model.Spec) error {
	if spec.Repl != 0 {
		spec.Repl = uint16(min(int(spec.Repl), qs.peers.Size()))
		spec.Sync = qs.ReachableSync()
		spec.DefaultSync = true
	}
	growth := store.ElementCost(len(spec.Body))
	if spec.Restored.Kind.IsPlain() {
		return qs.place(spec, AwaitsCopies, growth)
	}
	if err := qs.admit(spec, growth); err != nil {
		return err
	}
	return qs.planPush(spec)
}

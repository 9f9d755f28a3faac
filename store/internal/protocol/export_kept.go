package protocol

import (
	"cmp"
	"math"
	"slices"

	"github.com/disqo/disqo/store/finished"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file exports and restores what a shard keeps besides its jobs: finished jobs, kept keys and the modes of lists.

// finishedPerSort is about how many finished jobs FinishedFrom sorts at a time.
const finishedPerSort = 256

// FinishedFrom calls yield with the finished jobs by the Sum of their ids and then by id, from an id on, until yield returns false.
// All nodes have this order. nil is before all ids.
func (s *Shard) FinishedFrom(from *jobid.ID, yield func(*model.Job) bool) {
	t := s.Table.Finished()
	low := uint64(0)
	if t == nil {
		return
	}
	if from != nil {
		low = uint64(from.Sum())
	}
	compare := func(a, b *jobid.ID) int { return cmp.Or(cmp.Compare(a.Sum(), b.Sum()), jobid.Compare(*a, *b)) }
	var handles []jobid.Handle
	for all, step := t.Places(), finishedPerSort<<32/uint64(t.Len()); low <= math.MaxUint32; low += step {
		handles = t.AppendBetween(handles[:0], uint32(low), uint32(min(low+step-1, math.MaxUint32)))
		slices.SortFunc(handles, func(a, b jobid.Handle) int { return compare(&all[a-1].ID, &all[b-1].ID) })
		for _, h := range handles {
			passed := from != nil && compare(&all[h-1].ID, from) < 0
			if !passed && !yield(s.Table.FinishedView(all[h-1])) {
				return
			}
		}
	}
}

// HasJobOrResult reports whether the shard has a job that is not acknowledged, or keeps it as a finished one.
func (s *Shard) HasJobOrResult(id *jobid.ID) bool {
	return s.Table.Lives(id) || s.Table.Finished().Find(id) != nil
}

// HasKey reports whether a key is taken here, or its job has another one.
func (s *Shard) HasKey(now unit.Millis, id *jobid.ID, name unique.Name) bool {
	k := s.keyState(now, name, jobid.ID{})
	return s.Table.Lives(id) || s.Table.Keys().Of(*id) != nil || k.Busy || len(k.Kept)+len(k.Taken) > 0
}

// IsBeingDeleted reports whether the holders of a job are still being told that it is deleted. That would free its key again.
func (s *Shard) IsBeingDeleted(id *jobid.ID) bool { return s.deleted(id) }

// keptSince returns when a restored result or key counts as added, in milliseconds of the cluster's time. All purges so far spare it,
// and later ones do not.
func (s *Shard) keptSince(now unit.Millis, queue string) unit.Millis {
	added := max(s.Table.ToClusterTime(now), s.Table.Settings().QueueOf(queue).LatestPurge()+1)
	for _, p := range s.purges.Scan {
		if p.Queue == queue {
			added = max(added, p.ToldAt+1)
		}
	}
	s.Table.CreateAfter(added.Nanos())
	return added
}

// RestoreFinished keeps a finished job for m.End.Left, here and at some of the peers. It reports false if the shard has the job.
func (s *Shard) RestoreFinished(now unit.Millis, m *wire.Finished, peers nodeset.Set, fx *model.Effects) bool {
	if s.HasJobOrResult(&m.ID) {
		return false
	}
	m.Job.HeadStart = max(0, s.keptSince(now, m.Job.Queue).Nanos()-m.Job.Created)
	m.Holders = nodeset.Of(nodeset.Self)
	f := s.Table.AddFinished(m, finished.KeptUntil(now, &m.End, 0))
	s.Table.JournalFinished(f, table.WithBody, fx)
	s.spreadFinished(now, f, &KeyRound{Nodes: peers.With(nodeset.Self)}, fx)
	return true
}

// RestoreKey keeps a key for m.Left, here and at its keepers among the peers. It reports false if the shard has the key.
func (s *Shard) RestoreKey(now unit.Millis, m *wire.KeptKey, peers nodeset.Set, fx *model.Effects) bool {
	name := unique.Name{Queue: string(m.Queue), Text: m.Key}
	if s.HasKey(now, &m.ID, name) {
		return false
	}
	o := s.Table.KeepKey(&m.ID, name, s.keptSince(now, name.Queue), min(now+m.Left, model.MaxTime-1), fx)
	o.MarkEnded(uint16(m.Copies))
	fx.Journal.Awaited = fx.Journal.Awaited || s.Table.IsRecording()
	s.sendKey(now, o, &KeyRound{Nodes: peers.With(nodeset.Self)}, fx)
	return true
}

// RestoreListMode applies a mode, without its pauses, to a list that has queued jobs here, and reports whether that has
// changed it. An expiry time that a client has set or removed stays as it is. A list with other jobs than the saved ones gets
// none, because they would be lost; it counts as unchanged.
func (s *Shard) RestoreListMode(now unit.Millis, name []byte, m model.QueueMode, fx *model.Effects) (changed bool) {
	if s.Queues.Len(name) == 0 {
		return false
	}
	q := s.Queues.Lookup(name)
	switch {
	case m.Phase == 0:
		changed = m.Stack && s.Queues.RestoreStack(q, m.Tail)
	case q.Phase() != 0 || !m.Tail.IsValid() || q.Tail() != m.Tail: // clients have decided since
	case m.Phase == wire.ListReversed:
		changed = s.SetFilledBy(now, name, m.Tail.Opposite(), fx)
	default:
		changed = s.SetFilledBy(now, name, 0, fx)
	}
	if m.ExpiryLeft > 0 && s.Queues.TakesSavedExpiry(q) {
		if m.IDSum != 0 && m.IDSum != s.Queues.IDSum(q) {
			return false
		}
		s.SetExpiry(now, name, min(now+m.ExpiryLeft, model.MaxTime-1), fx)
		changed = true
	}
	return changed
}

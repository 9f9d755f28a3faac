package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/tombstone"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A node that is leaving or short of memory keeps no copy of a new job. When enough other nodes hold the job, it tells one of them to queue
// it (owner_enqueue.go), and forgets it.
//
// From then on it does not hear of the acknowledgement, so it cannot pass that on to a node whose copy is still on its way. Therefore it
// first waits for such copies. One that takes more than 1.5 s, or than the timeout of the ADDJOB, may bring a finished job back.

// canHandOut reports whether enough nodes hold a new job that this node keeps no copy of. It makes the holders
// without a link pending again: they may have stopped since they confirmed, and left the job to this node.
func (s *Shard) canHandOut(h jobid.Handle) bool {
	if s.Table.Slot(h).State() != jobstate.WaitRepl || !s.Table.IsExternal(h) {
		return false
	}
	s.Queues.SetPending(h, s.Table.Pending(h).Or(s.withoutLink(s.Table.Holders(h))))
	return s.synced(h)
}

// handOut answers the producer of such a job, tells one of the holders to queue it, and forgets it.
func (s *Shard) handOut(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	s.notifyAdder(h, nil, fx)
	j := s.Table.Slot(h)
	confirmed := s.Table.Confirmed(h)
	able := confirmed.And(s.Table.View().Available())
	if able.Empty() {
		able = confirmed
	}
	to := s.Table.AnyOf(able)
	s.send(nodeset.Of(to), s.enqueueMessage(h, max(0, j.Due()-now)), fx)
	if !s.Table.Holders(h).In(confirmed) && j.Retry() == 0 {
		s.sendAfterAOF(s.Table.Holders(h).Minus(nodeset.Of(to)), &wire.DelJob{ID: *j.ID(), Deleted: true, Cutoff: s.Table.CutoffOf(h)}, fx)
	}
	if silent := s.Table.Pending(h); !silent.Empty() && j.Retry() > 0 { // the others were told that these nodes would hold a copy
		s.sendDoubt(h, confirmed, silent, fx)
	}
	s.sendAfterAOF(s.Table.Holders(h), &wire.Dropped{ID: *j.ID()}, fx) // they take this node for a holder
	s.Queues.Reschedule(h, j.BecomeDelayed)                            // the producer has its answer
	s.Table.HandOverKey(now, j.ID())
	s.drop(now, h, fx)
}

// rememberEnd is called when this node forgets an acknowledged job. If it has once denied having a copy, it got the job in another way
// since, and the first copy may yet arrive. The DROPPED behind that then removes it.
func (s *Shard) rememberEnd(id *jobid.ID) {
	if s.tombstones.Has(tombstone.Of(id, tombstone.DeniedCopy, 0)) {
		s.tombstones.Add(tombstone.Of(id, tombstone.AckedEarly, tombstone.AckSeen))
	}
}

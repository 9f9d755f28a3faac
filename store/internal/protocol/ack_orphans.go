package protocol

import (
	"bytes"
	"maps"
	"slices"

	"github.com/disqo/disqo/store/internal/memory"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A client may acknowledge a job at a node that does not know it. The node keeps that as an orphan ack, and tells other
// nodes until one says that it knows the job: that one tells the holders then. Orphan acks are limited in number and
// age. They are not recorded, and ACKJOB does not count them.

// ack is what an orphan ack says about its job.
type ack struct {
	token   int64     // the delivery that is acknowledged; 0: whatever the latest one is
	deleted bool      // no client has acknowledged the job: it was deleted
	end     *wire.End // nil: the job has no result, and this node does not keep it
	cutoff  wire.Cutoff
}

// merge returns the acknowledgement that ends the job whenever a or b does.
func (a ack) merge(b ack) ack {
	end := a.end
	cutoff := a.cutoff.Or(b.cutoff)
	laterEnd := b.end != nil && b.token > a.token
	if end == nil || laterEnd {
		end = b.end
	}
	switch {
	case a.token == 0 && !a.deleted, b.token == 0 && !b.deleted:
		return ack{end: end, cutoff: cutoff}
	case a.deleted || b.deleted: // one with a token may be outdated, so it does not make the job done
		return ack{deleted: true, cutoff: cutoff}
	}
	return ack{token: max(a.token, b.token), end: end, cutoff: cutoff}
}

// cost returns the bytes that Used counts for an orphan ack.
func (a ack) cost() int64 {
	if a.end == nil {
		return orphanAckCost
	}
	return orphanAckCost + orphanEndCost + memory.StringCost(len(a.end.Result))
}

func (a ack) message(id *jobid.ID) *wire.OrphanAck {
	return &wire.OrphanAck{ID: *id, Token: a.token, Deleted: a.deleted, End: a.end, Cutoff: a.cutoff}
}

// orphanAck is an acknowledgement of a job that this node does not know.
type orphanAck struct {
	ack
	givenAt   unit.Millis // when it last came
	etime     unit.Millis // until when it is kept
	ptime     unit.Millis // when to tell other nodes again
	confirmed nodeset.Set // nodes that do not know the job either
	tries     uint8
	wide      bool // all nodes were told, not only the one that made the job
	again     bool // all have answered once, and are told a second time
	counted   bool // against Limits.OrphanAcks
}

const (
	orphanAckLasts = 3600_000 // how long an orphan ack is kept at most, in milliseconds
	orphanAckCost  = 140      // bytes that Used counts for one
	orphanEndCost  = 56       // and for its end, without the result
)

// addOrphanAck keeps a client's acknowledgement of an unknown job for the nodes that may hold it. It refuses with ErrTooManyAcks.
func (s *Shard) addOrphanAck(now unit.Millis, id *jobid.ID, token int64, fx *model.Effects) error {
	fresh := s.orphanAcks[*id] == nil && !s.Table.View().Known.Empty()
	if fresh && !s.Table.MayGrowOther() {
		return s.sendAckOnce(now, id, token, fx)
	}
	counted := fresh && s.Table.Limits().OrphanAcks != nil
	if counted && !s.Table.Limits().OrphanAcks.Take() {
		return model.ErrTooManyAcks
	}
	if fresh {
		s.withhold(id, fx.Replacement, fx)
	}
	s.keepOrphanAck(now, id, ack{token: token, end: s.broughtEnd(id)}, fx)
	if counted {
		s.orphanAcks[*id].counted = true
	}
	return nil
}

// sendAckOnce passes on the acknowledgement of an unknown job without keeping it, at a node above maxmemory. Such a node evicts
// at-most-once jobs as soon as it has delivered them, so their consumers would all be refused. No node delivers them again, so it
// is enough to tell all nodes once.
func (s *Shard) sendAckOnce(now unit.Millis, id *jobid.ID, token int64, fx *model.Effects) error {
	if !id.AtMostOnce() || !s.Table.View().Known.In(s.Table.View().Responsive()) {
		return model.ErrTooManyAcks
	}
	s.recentEnds.NoteUnknown(now)
	s.sendAfterAOF(s.Table.View().Known, ack{token: token, end: s.broughtEnd(id)}.message(id), fx)
	return nil
}

// keepOrphanAck keeps the acknowledgement of an unknown job, and begins to tell others. It has no limit, because the
// client has had its answer.
func (s *Shard) keepOrphanAck(now unit.Millis, id *jobid.ID, a ack, fx *model.Effects) {
	if s.Table.View().Known.Empty() {
		return
	}
	if a.end != nil {
		a.end = &wire.End{Fate: a.end.Fate, At: a.end.At, Left: a.end.Left, Result: bytes.Clone(a.end.Result), Worker: a.end.Worker}
	}
	o := s.orphanAcks[*id]
	if o == nil {
		o = &orphanAck{ack: a, etime: now + min(orphanAckLasts, unit.Millis(id.TTLMinutes())*60_000+60_000)}
		s.orphanAcks[*id] = o
		s.Table.AccountOther(a.cost())
	}
	merged := o.merge(a)
	s.Table.AccountOther(merged.cost() - o.cost())
	o.ack = merged
	o.givenAt = now
	s.sendOrphanAck(now, id, o, fx)
}

// sendOrphanAck tells the nodes that may know the job. The first attempt goes only to the node that made the job, which
// the id names, if that node can be reached.
func (s *Shard) sendOrphanAck(now unit.Millis, id *jobid.ID, o *orphanAck, fx *model.Effects) {
	s.recentEnds.NoteUnknown(now)
	s.dateOrphanAck(now, o)
	if s.Table.IsWithheld(id) {
		o.ptime = o.etime
		s.orphanNext = min(s.orphanNext, o.etime) // Release goes on
		return
	}
	to := s.Table.View().Known
	if !o.wide {
		if creator, ok := s.creator(id); ok && o.tries == 0 {
			to = nodeset.Of(creator)
		} else {
			o.wide = true
		}
	}
	// The job may have moved to a node that had answered from one that had not, if only one node has it or if an answer was
	// late. Two tries are normal: one to the creator, and one to all.
	mayHaveMoved := id.AtMostOnce() || o.tries > 2
	switch {
	case !s.Table.View().Known.In(o.confirmed):
		s.sendAfterAOF(to.Minus(o.confirmed), o.message(id), fx)
	case mayHaveMoved && !o.again:
		o.confirmed = nodeset.Set{}
		o.again = true
		o.tries = 0
	default:
		s.dropOrphanAck(id)
		return
	}
	o.ptime = now + collectPause(o.tries) + s.Table.Jitter()
	o.tries = min(o.tries+1, 10)
	s.orphanNext = min(s.orphanNext, o.ptime)
}

// creator returns the node that made a job, if there is a link to it.
func (s *Shard) creator(id *jobid.ID) (creator nodeset.Node, ok bool) {
	s.Table.View().Available().Each(func(n nodeset.Node) bool {
		node := s.Table.Limits().Nodes.ID(n)
		ok = bytes.HasPrefix(node[:], id.Node()[:])
		if ok {
			creator = n
		}
		return !ok
	})
	return creator, ok
}

// hurryOrphanAcks tells other nodes again within ackSoon. A node may have come back that knows the jobs, and it must
// hear of the acknowledgements before it queues them.
func (s *Shard) hurryOrphanAcks(now unit.Millis) {
	for id, o := range s.orphanAcks {
		if at := now + unit.Millis(id.Random()[0])*ackSoon/256; at < o.ptime {
			o.ptime = at
			s.orphanNext = min(s.orphanNext, at)
		}
	}
}

const ackSoon = 500 // milliseconds

// onOrphanAck is called when a node that does not know a job passes its acknowledgement on.
//
// Invariant: after GOTACK with "known", this node tells all holders, unless the token is outdated. A node that is stopping
// cannot promise that, so it does not answer, and the sender keeps the acknowledgement.
func (s *Shard) onOrphanAck(now unit.Millis, from nodeset.Node, m *wire.OrphanAck, fx *model.Effects) {
	h := s.Table.Handle(&m.ID)
	if h == 0 {
		s.onOrphanAckOfUnknown(now, from, m, fx)
		return
	}
	s.beginEnding(&m.ID, m.End)
	defer s.stopEnding()
	outdated := m.Token != 0 && s.Table.Outdated(&m.ID, m.Token)
	inFlight := s.copyInFlight(h, from)
	if outdated || !s.acceptAck(now, h, m.Deleted, jobid.ID{}, fx) {
		s.sendGotAck(from, &m.ID, jobWasKnown, fx)
		return
	}
	if !s.Table.View().IsStopping() {
		s.sendGotAck(from, &m.ID, jobWasKnown, fx)
	}
	if inFlight {
		s.Queues.Confirm(h, from)
	}
	s.collect(now, h, fx)
}

// onOrphanAckOfUnknown answers the acknowledgement of a job that neither the sender nor this node knows.
//
// Invariant: a node that is about to stop does not deny knowing the job, because it may have handed the job over.
func (s *Shard) onOrphanAckOfUnknown(now unit.Millis, from nodeset.Node, m *wire.OrphanAck, fx *model.Effects) {
	a := ack{m.Token, m.Deleted, m.End, m.Cutoff}
	if v := s.Table.View(); v.IsLeaving() && !v.NeedsLeavers {
		// This node may have given the job to a node that did not know it when it was asked. That node has its copy before
		// this message. While leaving nodes are needed, they give no job away, and would send each other this message without end.
		s.sendAfterAOF(v.Available().Without(from), a.message(&m.ID), fx)
	}
	if s.Table.View().IsStopping() {
		return
	}
	if m.Keep {
		s.keepOrphanAck(now, &m.ID, a, fx)
	}
	s.sendGotAck(from, &m.ID, jobWasUnknown, fx)
}

// onOrphanAnswer is called when a node says whether it knows the job of an orphan ack.
//
// Invariant: an orphan ack is kept until a holder has it, every member has denied knowing the job, or it expires.
func (s *Shard) onOrphanAnswer(now unit.Millis, from nodeset.Node, id *jobid.ID, known bool, fx *model.Effects) {
	o := s.orphanAcks[*id]
	if o == nil {
		return
	}
	if known {
		s.dropOrphanAck(id) // that node tells the holders
		return
	}
	o.confirmed = o.confirmed.With(from)
	if !o.wide || s.Table.View().Known.In(o.confirmed) {
		o.wide = true
		s.sendOrphanAck(now, id, o, fx)
	}
}

func (s *Shard) dropOrphanAck(id *jobid.ID) {
	o := s.orphanAcks[*id]
	if o == nil {
		return
	}
	delete(s.orphanAcks, *id)
	s.Table.AccountOther(-o.cost())
	if o.counted {
		s.Table.Limits().OrphanAcks.Give()
	}
}

// ackedBefore reports whether a job that another node sends was acknowledged here before. It is added as an
// acknowledged one then, so that its holders are told. The error says that there is no place for it.
func (s *Shard) ackedBefore(now unit.Millis, from nodeset.Node, m *wire.Copy, fx *model.Effects) (bool, error) {
	o := s.orphanAcks[m.ID]
	var earlier ack
	switch f := s.Table.Finished().Find(&m.ID); {
	case f != nil && f.End.Fate.ByConsumer() && m.Job.ImportedAt() <= f.Added().Millis(): // a kept result outlasts the acknowledgement
		earlier.end = f.EndAt(now)
	case o == nil:
		return false, nil
	case o.token != 0 && s.Table.Outdated(&m.ID, o.token): // that was an earlier delivery
		s.dropOrphanAck(&m.ID)
		return false, nil
	default:
		earlier = o.ack
	}
	h, err := s.addCopy(now, m, m.Holders.With(from).With(nodeset.Self), from, fx)
	if err != nil {
		return true, err
	}
	s.beginEnding(&m.ID, earlier.end)
	defer s.stopEnding()
	s.dropOrphanAck(&m.ID)
	if earlier.deleted {
		s.noteDeleted(now, h, fx)
	}
	s.acknowledge(now, h, s.Table.Slot(h), fx)
	return true, nil
}

// tickOrphanAcks does what is due for the orphan acks.
func (s *Shard) tickOrphanAcks(now unit.Millis, fx *model.Effects) {
	if s.orphanNext > now {
		return
	}
	s.orphanNext = model.MaxTime
	var due []jobid.ID
	for id, o := range s.orphanAcks {
		if at := min(o.ptime, o.etime); at > now {
			s.orphanNext = min(s.orphanNext, at)
		} else {
			due = append(due, id)
		}
	}
	slices.SortFunc(due, jobid.Compare) // the same order in each simulation
	for _, id := range due {
		o := s.orphanAcks[id]
		if o.etime <= now {
			s.dropOrphanAck(&id)
			continue
		}
		s.sendOrphanAck(now, &id, o, fx)
		if s.orphanAcks[id] != nil {
			s.orphanNext = min(s.orphanNext, o.ptime, o.etime)
		}
	}
}

// entrustOrphanAcks asks another node to keep each orphan ack, because this node stops.
func (s *Shard) entrustOrphanAcks(fx *model.Effects) {
	ids := slices.SortedFunc(maps.Keys(s.orphanAcks), jobid.Compare)
	for i := range ids {
		s.entrustAck(&ids[i], s.orphanAcks[ids[i]].ack, fx)
	}
}

// drainOrphanAcks entrusts a peer with the orphan acks that only replaced nodes have not confirmed, so that this node can leave.
func (s *Shard) drainOrphanAcks(fx *model.Effects) {
	if s.Table.View().Replaced.Empty() || s.Table.View().Available().Empty() {
		return
	}
	for _, id := range slices.SortedFunc(maps.Keys(s.orphanAcks), jobid.Compare) {
		o := s.orphanAcks[id]
		onlyReplaced := s.Table.View().Members().In(o.confirmed)
		if onlyReplaced && !s.Table.IsWithheld(&id) && len(fx.Outbox.Buf) < model.MaxOutbox {
			s.entrustAck(&id, o.ack, fx)
			s.dropOrphanAck(&id)
		}
	}
}

// entrustAck asks another node to keep the acknowledgement of a job. If that is withheld, Release calls it again.
func (s *Shard) entrustAck(id *jobid.ID, a ack, fx *model.Effects) {
	if !s.Table.View().Available().Empty() && !s.Table.IsWithheld(id) {
		m := a.message(id)
		m.Keep = true
		s.sendAfterAOF(nodeset.Of(s.Table.AnyOf(s.Table.View().Available())), m, fx)
	}
}

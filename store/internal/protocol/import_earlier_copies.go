package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A node that was away during an import may return with an earlier copy of a job, or with its acknowledgement. Each message that ends
// a job has a wire.Cutoff, so the imported job outlives that. An earlier copy that still lives becomes a copy of the imported job.
//
// An import does not wait for such a node if a majority responds (HurryAck). The node becomes a holder of the imported job without a
// confirmed copy, so it hears of the job's end. A copy or a CheckCopy gives its earlier copy the date and the TTL of the import. From
// then on, an acknowledgement at that node counts.

// outlives reports whether a live job was imported too late for a message that ends it.
func (s *Shard) outlives(id *jobid.ID, cutoff wire.Cutoff) bool {
	return s.Table.HasImported() && s.Table.Lives(id) && cutoff.Spares(s.Table.ImportedAt(s.Table.Handle(id)))
}

// screenForImport sees each message before its handler, and reports whether that may run.
//
// Invariant: the end of an earlier copy never ends an imported job. It is confirmed, so that its sender can forget it.
func (s *Shard) screenForImport(now unit.Millis, from nodeset.Node, e *wire.Envelope, fx *model.Effects) bool {
	switch m := e.Message.(type) {
	case *wire.SetAck:
		if s.outlives(&m.ID, m.Cutoff) {
			s.sendGotAck(from, &m.ID, jobWasKnown, fx)
			s.noteEarlierEnd(now, from, &m.ID, fx)
			return false
		}
	case *wire.OrphanAck:
		if s.outlives(&m.ID, m.Cutoff) {
			s.sendGotAck(from, &m.ID, jobWasKnown, fx)
			return false
		}
	case *wire.DelJob:
		if s.outlives(&m.ID, m.Cutoff) {
			s.noteEarlierEnd(now, from, &m.ID, fx)
			return false
		}
	case *wire.WillQueue, *wire.Queued, *wire.Leased, *wire.Delayed, *wire.Surplus:
		if s.Table.Lives(&e.ID) {
			s.shareImport(s.Table.Handle(&e.ID), from, fx)
		}
	}
	return true
}

// noteEarlierEnd is called when a node's earlier copy has ended. This node may have counted it, or left the job to it.
func (s *Shard) noteEarlierEnd(now unit.Millis, from nodeset.Node, id *jobid.ID, fx *model.Effects) {
	if s.Table.Holders(s.Table.Handle(id)).Has(from) {
		s.onDropped(now, from, &wire.Dropped{ID: *id, Asked: true}, fx)
	}
}

// overruleEarlierExpiry is called when an import has added a job. A node that is away may have an earlier copy in a list that expires,
// and the common id would make that time count for the new list. So the import leaves a later stamp, as PERSIST does.
func (s *Shard) overruleEarlierExpiry(now unit.Millis, h jobid.Handle, fx *model.Effects) {
	q := s.Queues.JobQueue(s.Table.Slot(h))
	if q.HasExpiry() || s.Table.View().Members().In(s.Table.View().Responsive()) {
		return
	}
	s.Queues.StampImport(q, h, fx)
	s.sendExpiryAfter(now, h, s.Table.Others(h), fx)
}

// shareImport tells a node when a job was imported, if it shows a copy that it has not confirmed.
func (s *Shard) shareImport(h jobid.Handle, node nodeset.Node, fx *model.Effects) {
	if s.Table.IsImported(h) && s.Table.Slot(h).Retry() > 0 && !s.Table.Confirmed(h).Has(node) {
		s.send(nodeset.Of(node), s.checkOf(h), fx)
	}
}

// checkOf returns the CheckCopy for a job.
func (s *Shard) checkOf(h jobid.Handle) *wire.CheckCopy {
	j := s.Table.Slot(h)
	m := &wire.CheckCopy{ID: *j.ID(), ImportedAt: s.Table.ImportedAt(h)}
	if m.ImportedAt != 0 && !j.IsEndless() {
		m.Expires = s.Table.ToClusterTime(j.Expires())
	}
	return m
}

// compareImports makes two holders agree on the later import. Only the node that has it answers, so the exchange ends.
func (s *Shard) compareImports(from nodeset.Node, m *wire.CheckCopy, fx *model.Effects) {
	if m.ImportedAt == 0 && !s.Table.HasImported() {
		return
	}
	switch h := s.Table.Handle(&m.ID); {
	case !s.Table.Lives(&m.ID):
	case m.ImportedAt < s.Table.ImportedAt(h):
		s.send(nodeset.Of(from), s.checkOf(h), fx)
	case m.ImportedAt > s.Table.ImportedAt(h):
		s.renewCopy(h, m.ImportedAt, s.Table.FromClusterTime(m.Expires), fx)
	}
}

// renewCopy gives an earlier copy the date of an import, and lets it live at least until expires. It keeps its state, because this
// node may own the job by now.
func (s *Shard) renewCopy(h jobid.Handle, importedAt, expires unit.Millis, fx *model.Effects) {
	s.Table.NoteImported(h, importedAt.Nanos())
	s.Table.NoteForeign(s.Table.Added(h))
	if j := s.Table.Slot(h); !j.IsEndless() && expires > j.Expires() {
		s.extendTTL(h, min(expires, j.Created().Millis()+longestLife), fx)
	} else {
		s.Table.JournalHeadStart(h, fx)
	}
}

// adoptImport is called before this node takes a copy of an imported job. It drops what is left of an earlier end, or renews an earlier copy.
func (s *Shard) adoptImport(now unit.Millis, m *wire.Copy, fx *model.Effects) {
	at := m.Job.ImportedAt()
	if o := s.orphanAcks[m.ID]; o != nil {
		s.dateOrphanAck(now, o)
		if o.cutoff.Spares(at) {
			s.dropOrphanAck(&m.ID)
		}
	}
	if f := s.Table.Finished().Find(&m.ID); f != nil && f.Added()/1e6 < unit.Nanos(at) && !f.End.Fate.ByConsumer() {
		s.Table.DeleteFinished(&m.ID, fx)
	}
	switch h := s.Table.Handle(&m.ID); {
	case h == 0, s.Table.ImportedAt(h) >= at:
	case s.Table.Slot(h).State() == jobstate.Acked:
		s.drop(now, h, fx)
	default:
		s.renewCopy(h, at, now+m.Job.TTLLeft, fx)
	}
}

// dateOrphanAck makes an orphan ack that had to wait spare later imports. A fresh one has no cutoff, so that a wrong clock cannot void it.
func (s *Shard) dateOrphanAck(now unit.Millis, o *orphanAck) {
	if o.cutoff == 0 && now-o.givenAt >= collectFirst {
		o.cutoff = wire.CutoffAfter(s.Table.ToClusterTime(o.givenAt))
	}
}

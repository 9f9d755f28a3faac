package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A node that was away during an import may return with an earlier copy of a job, or with its acknowledgement. Each message that ends
// a job has a wire.Cutoff, so the imported job outlives that. An earlier copy that still lives becomes a copy of the imported job.

// outlives reports whether a live job was imported too late for a message that ends it.
func (s *Shard) outlives(id *jobid.ID, cutoff wire.Cutoff) bool {
	return s.HasImported() && s.Lives(id) && cutoff.Spares(s.ImportedAt(s.Handle(id)))
}

// screenForImport sees each message before its handler, and reports whether that may run.
//
// Invariant: the end of an earlier copy never ends an imported job. It is confirmed, so that its sender can forget it.
func (s *Shard) screenForImport(now int64, from uint16, e *wire.Envelope, fx *model.Effects) bool {
	switch m := e.Message.(type) {
	case *wire.SetAck:
		if s.outlives(&m.ID, m.Cutoff) {
			s.sendGotAck(from, &m.ID, true, fx)
			s.noteEarlierEnd(now, from, &m.ID, fx)
			return false
		}
	case *wire.OrphanAck:
		if s.outlives(&m.ID, m.Cutoff) {
			s.sendGotAck(from, &m.ID, true, fx)
			return false
		}
	case *wire.DelJob:
		if s.outlives(&m.ID, m.Cutoff) {
			s.noteEarlierEnd(now, from, &m.ID, fx)
			return false
		}
	case *wire.WillQueue, *wire.Queued, *wire.Leased, *wire.Delayed, *wire.Surplus:
		if s.Lives(&e.ID) {
			s.shareImport(s.Handle(&e.ID), from, fx)
		}
	}
	return true
}

// noteEarlierEnd is called when a node's earlier copy has ended. This node may have counted it, or left the job to it.
func (s *Shard) noteEarlierEnd(now int64, from uint16, id *jobid.ID, fx *model.Effects) {
	if s.Holders(s.Handle(id)).Has(from) {
		s.onDropped(now, from, &wire.Dropped{ID: *id, Asked: true}, fx)
	}
}

// overruleEarlierExpiry is called when an import has added a job. A node that is away may have an earlier copy in a list that expires,
// and the common id would make that time count for the new list. So the import leaves a later stamp, as PERSIST does.
func (s *Shard) overruleEarlierExpiry(now int64, h uint32, fx *model.Effects) {
	q := s.JobQueue(s.Slot(h))
	if q.HasExpiry() || s.View().Members().In(s.View().Responsive()) {
		return
	}
	s.StampImport(q, h, fx)
	s.sendExpiryAfter(now, h, s.Others(h), fx)
}

// shareImport tells a node when a job was imported, if it shows a copy that it has not confirmed.
func (s *Shard) shareImport(h uint32, node uint16, fx *model.Effects) {
	if s.IsImported(h) && s.Slot(h).Retry() > 0 && !s.Confirmed(h).Has(node) {
		s.send(nodeset.Of(node), s.checkOf(h), fx)
	}
}

// checkOf returns the CheckCopy for a job.
func (s *Shard) checkOf(h uint32) *wire.CheckCopy {
	j := s.Slot(h)
	m := &wire.CheckCopy{ID: *j.ID(), ImportedAt: s.ImportedAt(h)}
	if m.ImportedAt != 0 && !j.IsEndless() {
		m.Expires = s.ToClusterTime(j.Expires())
	}
	return m
}

// compareImports makes two holders agree on the later import. Only the node that has it answers, so the exchange ends.
func (s *Shard) compareImports(from uint16, m *wire.CheckCopy, fx *model.Effects) {
	if m.ImportedAt == 0 && !s.HasImported() {
		return
	}
	switch h := s.Handle(&m.ID); {
	case !s.Lives(&m.ID):
	case m.ImportedAt < s.ImportedAt(h):
		s.send(nodeset.Of(from), s.checkOf(h), fx)
	case m.ImportedAt > s.ImportedAt(h):
		s.renewCopy(h, m.ImportedAt, s.FromClusterTime(m.Expires), fx)
	}
}

// renewCopy gives an earlier copy the date of an import, and lets it live at least until expires. It keeps its state, because this
// node may own the job by now.
func (s *Shard) renewCopy(h uint32, importedAt, expires int64, fx *model.Effects) {
	s.NoteImported(h, importedAt*1e6)
	s.NoteForeign(s.Added(h))
	if j := s.Slot(h); !j.IsEndless() && expires > j.Expires() {
		s.extendTTL(h, min(expires, j.Created()/1e6+longestLife), fx)
	} else {
		s.JournalHeadStart(h, fx)
	}
}

// adoptImport is called before this node takes a copy of an imported job. It drops what is left of an earlier end, or renews an earlier copy.
func (s *Shard) adoptImport(now int64, m *wire.Copy, fx *model.Effects) {
	at := m.Job.ImportedAt()
	if o := s.orphanAcks[m.ID]; o != nil {
		s.dateOrphanAck(now, o)
		if o.cutoff.Spares(at) {
			s.dropOrphanAck(&m.ID)
		}
	}
	if f := s.Finished().Find(&m.ID); f != nil && f.Added()/1e6 < at && !f.End.Fate.ByConsumer() {
		s.DeleteFinished(&m.ID, fx)
	}
	switch h := s.Handle(&m.ID); {
	case h == 0, s.ImportedAt(h) >= at:
	case s.Slot(h).State() == table.StateAcked:
		s.drop(now, h, fx)
	default:
		s.renewCopy(h, at, now+m.Job.TTLLeft, fx)
	}
}

// dateOrphanAck makes an orphan ack that had to wait spare later imports. A fresh one has no cutoff, so that a wrong clock cannot void it.
func (s *Shard) dateOrphanAck(now int64, o *orphanAck) {
	if o.cutoff == 0 && now-o.givenAt >= collectFirst {
		o.cutoff = wire.CutoffAfter(s.ToClusterTime(o.givenAt))
	}
}

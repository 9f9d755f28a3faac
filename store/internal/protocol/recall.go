package protocol

import (
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// A job whose producer gets an error is withdrawn. But if the job has a key or is imported, a repeated command may have found a copy
// meanwhile, and confirmed the job without its origin. So the origin only recalls such a job: it drops its own copy, and each holder
// does the same unless somebody relies on its copy.
//
//	A, the origin                     B                                  C
//	ADDJOB UNIQUE k     REPLJOB ->    holds a provisional copy
//	---- is cut off ----
//	replies NOREPL                                          <- CLAIM     ADDJOB UNIQUE k
//	                                  the copy is firm     CLAIMED ->    replies with the ID; see reconfirm.go
//	---- returns -------
//	             DROPPED, Recall ->   keeps its copy, and takes over
//
// Every doubt keeps the job: a recall is sent only once, and all copies are firm after a restart.

// isFindable reports whether a repeated command can find a job although its producer got no id.
func (s *Shard) isFindable(h uint32) bool {
	return s.Keys().Of(*s.Slot(h).ID()) != nil || s.IsImported(h)
}

// makeFirm is called before a client or another node relies on this node's copy of a job.
func (s *Shard) makeFirm(h uint32) {
	if c := s.Copies(h); c != nil {
		c.BecomeFirm()
	}
}

// withdraw tells the other holders to forget a job whose producer got no id.
func (s *Shard) withdraw(h uint32, fx *model.Effects) {
	id := *s.Slot(h).ID()
	if s.Copies(h).IsProvisional() || s.isFindable(h) { // DELJOB has freed the key already
		s.sendAfterAOF(s.Others(h), &wire.Dropped{ID: id, Recall: true, Cutoff: s.CutoffOf(h)}, fx)
		return
	}
	s.sendAfterAOF(s.Others(h), &wire.DelJob{ID: id, Deleted: true, FreeKey: true, Cutoff: s.CutoffOf(h)}, fx)
}

// obeyRecall drops the copy of a job that its origin has given up, and reports whether it has.
//
// Invariant: a copy stays if it is firm, if this node owns the job, or if a later import has added it.
func (s *Shard) obeyRecall(now int64, from uint16, h uint32, m *wire.Dropped, fx *model.Effects) bool {
	c := s.Copies(h)
	if c == nil || !c.IsProvisional() || s.Slot(h).IsOwn() || m.Cutoff.Spares(s.ImportedAt(h)) {
		return false
	}
	s.sendAfterAOF(s.Others(h).Without(from), m, fx) // a firm holder must replace this copy, and a provisional one must not
	s.FreeKey(&m.ID, fx)
	s.drop(now, h, fx)
	return true
}

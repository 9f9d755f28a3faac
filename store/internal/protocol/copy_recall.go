package protocol

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A job whose producer gets an error is withdrawn. But if the job has a key or is imported, a repeated command may have found a copy
// meanwhile, and confirmed the job without its origin. So the origin only recalls such a job: it drops its own copy, and each holder
// does the same unless somebody relies on its copy. A copy is provisional until a claim, an import or another holder has counted on it.
// From then on it is firm.
//
//	A, the origin                     B                                  C
//	ADDJOB UNIQUE k     REPLJOB ->    holds a provisional copy
//	---- is cut off ----
//	replies NOREPL                                          <- CLAIM     ADDJOB UNIQUE k
//	                                  the copy is firm     CLAIMED ->    replies with the ID; see copy_reconfirm.go
//	---- returns -------
//	             DROPPED, Recall ->   keeps its copy, and takes over
//
// Every doubt keeps the job: a recall is sent only once, and all copies are firm after a restart.

// isFindable reports whether a repeated command can find a job although its producer got no id.
func (s *Shard) isFindable(h jobid.Handle) bool {
	return s.Table.Keys().Of(*s.Table.Slot(h).ID()) != nil || s.Table.IsImported(h)
}

// makeFirm is called before a client or another node relies on this node's copy of a job.
func (s *Shard) makeFirm(h jobid.Handle) {
	if c := s.Table.Copies(h); c != nil {
		c.BecomeFirm()
	}
}

// withdraw tells the other holders to forget a job whose producer got no id.
func (s *Shard) withdraw(h jobid.Handle, fx *model.Effects) {
	id := *s.Table.Slot(h).ID()
	if s.Table.Copies(h).IsProvisional() || s.isFindable(h) { // DELJOB has freed the key already
		s.sendAfterAOF(s.Table.Others(h), &wire.Dropped{ID: id, Recall: true, Cutoff: s.Table.CutoffOf(h)}, fx)
		return
	}
	s.sendAfterAOF(s.Table.Others(h), &wire.DelJob{ID: id, Deleted: true, FreeKey: true, Cutoff: s.Table.CutoffOf(h)}, fx)
}

// obeyRecall drops the copy of a job that its origin has given up, and reports whether it has.
//
// Invariant: a copy stays if it is firm, if this node owns the job, or if a later import has added it.
func (s *Shard) obeyRecall(now unit.Millis, from nodeset.Node, h jobid.Handle, m *wire.Dropped, fx *model.Effects) bool {
	c := s.Table.Copies(h)
	if c == nil || !c.IsProvisional() || s.Table.Slot(h).IsOwn() || m.Cutoff.Spares(s.Table.ImportedAt(h)) {
		return false
	}
	s.sendAfterAOF(s.Table.Others(h).Without(from), m, fx) // a firm holder must replace this copy, and a provisional one must not
	s.Table.FreeKey(&m.ID, fx)
	s.drop(now, h, fx)
	return true
}

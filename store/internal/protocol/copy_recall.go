package protocol

import (
	"slices"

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
// If the repeated command has not found the copy, it has added a job of its own, and the copy must go. So the origin repeats its recall
// over a new link, and a claim makes a doubtful copy firm only when it asks for that job by its ID (key_answers.go).
//
// Every other doubt keeps the job: after a restart, the origin has forgotten its recalls, and all copies of a holder are firm.

// recallsMax is how many recalls a shard can repeat. Forgetting one causes a duplicate at worst.
const recallsMax = 1024

// A recall is remembered, because no node confirms it.
type recall struct {
	to      nodeset.Set
	message wire.Dropped
}

// recalls has the latest recalls of a shard.
type recalls struct {
	byAge  []recall    // the oldest first
	resend nodeset.Set // nodes with a new link, which may have missed them
}

// noteRecall keeps a recall for the next links.
func (k *Claims) noteRecall(latest recall) {
	r := &k.recalls
	if len(r.byAge) == recallsMax {
		r.byAge = r.byAge[1:]
	}
	r.byAge = append(r.byAge, latest)
}

// noteNewLinks lets the next tick repeat the recalls for these nodes.
func (k *Claims) noteNewLinks(now unit.Millis, nodes nodeset.Set) {
	if len(k.recalls.byAge) > 0 {
		k.recalls.resend = k.recalls.resend.Or(nodes)
		k.next = min(k.next, now)
	}
}

// repeatRecalls tells the nodes with a new link what they may have missed.
//
// Invariant: a node that has got a copy of a recalled job again does not deny it.
func (k *Claims) repeatRecalls(fx *model.Effects) {
	r := &k.recalls
	if r.resend.Empty() {
		return
	}
	r.byAge = slices.DeleteFunc(r.byAge, func(old recall) bool { return k.shard.Table.Handle(&old.message.ID) != 0 })
	for _, old := range r.byAge {
		k.shard.sendAfterAOF(old.to.And(r.resend), &old.message, fx)
	}
	r.resend = nodeset.Set{}
}

// isFindable reports whether a repeated command can find a job although its producer got no id.
func (s *Shard) isFindable(h jobid.Handle) bool {
	return s.Table.Keys().Of(*s.Table.Slot(h).ID()) != nil || s.Table.IsImported(h)
}

// isProvisional reports whether a recall would remove this node's copy of a job.
func (s *Shard) isProvisional(h jobid.Handle) bool {
	c := s.Table.Copies(h)
	return c != nil && c.IsProvisional() && !s.Table.Slot(h).IsOwn()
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
		r := recall{to: s.Table.Others(h), message: wire.Dropped{ID: id, Recall: true, Cutoff: s.Table.CutoffOf(h)}}
		s.sendAfterAOF(r.to, &r.message, fx)
		s.Claims.noteRecall(r)
		return
	}
	s.sendAfterAOF(s.Table.Others(h), &wire.DelJob{ID: id, Deleted: true, FreeKey: true, Cutoff: s.Table.CutoffOf(h)}, fx)
}

// obeyRecall drops the copy of a job that its origin has given up, and reports whether it has.
//
// Invariant: a copy stays if it is firm, if this node owns the job, or if a later import has added it.
func (s *Shard) obeyRecall(now unit.Millis, from nodeset.Node, h jobid.Handle, m *wire.Dropped, fx *model.Effects) bool {
	if !s.isProvisional(h) || m.Cutoff.Spares(s.Table.ImportedAt(h)) {
		return false
	}
	s.sendAfterAOF(s.Table.Others(h).Without(from), m, fx) // a firm holder must replace this copy, and a provisional one must not
	s.Table.FreeKey(&m.ID, fx)
	s.drop(now, h, fx)
	return true
}

package protocol

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// barrier says which nodes may still report a missing copy. A node that holds a copy does not answer CheckCopy, so silence alone
// proves nothing. The last question of a round is therefore about a job that does not exist. Its answer follows all others.
type barrier struct {
	unanswered nodeset.Set // nodes that are back, and have not answered that question
	questioned nodeset.Set // those that the present check has asked about a job
	job        jobid.ID    // the job that does not exist; valid if questioned is not empty
}

// noteAsked is called when the check asks nodes that are back about a job.
func (r *Repair) noteAsked(h jobid.Handle, nodes nodeset.Set) {
	b := &r.barrier
	if b.questioned.Empty() && !nodes.Empty() {
		b.job = *r.shard.Table.Slot(h).ID() // it leads to this shard
		random := b.job.Random()
		salt := r.shard.Table.Random() | 1
		for i := range 8 {
			random[i] ^= byte(salt >> (8 * i))
		}
	}
	b.questioned = b.questioned.Or(nodes)
}

// sendBarrier is called when all questions of a check are sent. A node that cannot be reached is checked again when it is back.
func (r *Repair) sendBarrier(fx *model.Effects) {
	b := &r.barrier
	b.unanswered = b.unanswered.And(b.questioned).And(r.shard.Table.View().Reachable)
	r.shard.send(b.unanswered, &wire.CheckCopy{ID: b.job}, fx)
}

// noteDropped is called when a node says that it lacks a job which this one does not have either.
func (r *Repair) noteDropped(from nodeset.Node, id *jobid.ID) {
	if *id == r.barrier.job {
		r.barrier.unanswered = r.barrier.unanswered.Without(from)
	}
}

// Unverified returns the nodes that are back, but whose copies cannot be trusted yet.
func (r *Repair) Unverified() nodeset.Set { return r.barrier.unanswered }

// IsVerifying reports whether the shard has yet to find out which copies some peers hold.
func (r *Repair) IsVerifying(peers nodeset.Set) bool {
	return r.phase == repairAsking || r.found.unasked || !r.Unverified().And(peers).Empty()
}

// willAsk reports whether the present round has yet to ask a node about a job.
func (r *Repair) willAsk(node nodeset.Node, h jobid.Handle) bool {
	return r.phase == repairAsking && r.back.Has(node) && int64(h) > r.cursor.Position
}

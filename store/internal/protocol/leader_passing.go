package protocol

import (
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
)

// Passing moves jobs to the leader that are queued at a follower, but belong to a list. Such a job is misplaced.
//
// Before the leader changes a list, it must have the jobs that ADDJOB has queued at other nodes. So it asks all followers to hand them over,
// and to mark the queue (Begin). For 25 s they send its commands to the leader, and pass on any job that enters it nevertheless. The leader
// relies on a mark for 10 s, and renews it while the list is in use. So a queue that no list command changes any more is leaderless again.
// Reads mark nothing; see queries.go.
//
// It guarantees that a follower answers the leader only when it has given it all jobs of the queue that it can.
type Passing struct {
	shard *Shard

	misplaced []*queues.Queue // queues whose jobs must go to the leader, in turn
	sharing   sharingWalk
	resumeAt  unit.Millis // the leader has refused a job, and gets none before this time
}

// noteRefusal is called when the leader has refused a job.
func (p *Passing) noteRefusal(now unit.Millis) { p.resumeAt = now + queues.RefusedPause }

// clear is called when all queues are dropped.
func (p *Passing) clear() {
	p.misplaced = nil
	p.sharing = sharingWalk{}
}

// Begin is called when the leader asks for a queue. With keep, it marks the queue. It begins to pass the queued jobs on
// and to share the others, and reports whether the leader has all that it can get.
func (p *Passing) Begin(now unit.Millis, name []byte, keep bool, fx *model.Effects) (done bool) {
	s := p.shard
	q := s.Queues.Lookup(name)
	if planted.Is(planted.NoYield) {
		return true
	}
	s.Queues.MarkForLeader(now, name, keep)
	if q == nil {
		return true
	}
	s.sharePause(now, q, fx)
	if !s.Table.View().Role.Leads() {
		if q.Waiters() == 0 {
			s.cancelRequest(q, fx)
		}
		shares := p.mayPass(now) && !p.share(q)
		if p.hasMisplaced(q) {
			p.passSome(now, q, fx)
		}
		passes := p.hasMisplaced(q) && now >= p.resumeAt
		offers := q.HasQueuedJobs() && s.Queues.AwaitsOffer(q)
		if shares || passes || offers {
			return false
		}
	}
	return !s.Takeover.concerns(q)
}

// hasMisplaced reports whether a list has jobs in its queue here that no offer will take. The node must not be the leader.
func (p *Passing) hasMisplaced(q *queues.Queue) bool {
	s := p.shard
	return q.HasQueuedJobs() && s.Queues.UsedAsList(q) && !s.Queues.AwaitsOffer(q)
}

// passBytes is how many bytes of messages a change may have before it passes no further job to the leader, and no further
// key to its keepers.
const passBytes = 16 << 10

// passSome hands some jobs of a list over to the leader. Passing.Step goes on with the rest. It gives none while much waits
// for the link: if that overflows, the jobs on their way are lost or in no queue.
func (p *Passing) passSome(now unit.Millis, q *queues.Queue, fx *model.Effects) {
	s := p.shard
	s.sharePause(now, q, fx)
	if p.mayPass(now) && !s.isBacklogged(s.Table.View().Leader) {
		for n := 0; n < model.MaxGiven && q.Len() > 0 && len(fx.Outbox.Buf) < passBytes; n++ {
			s.handOverFirst(now, q, s.Table.View().Leader, fx)
		}
	}
	p.noteMisplaced(q)
}

// mayPass reports whether the leader takes jobs now. A leader that is about to stop may not be able to refuse them any
// more. If this node is about to stop, see canServe. A former leader keeps its lists until its offer, because commands may still run on them.
func (p *Passing) mayPass(now unit.Millis) bool {
	s := p.shard
	v := s.Table.View()
	if v.Role == model.Joining && s.Queues.ListsAreHere() {
		return false
	}
	linked := v.Responsive().Has(v.Leader)
	stopping := v.IsStopping() || v.LeaderEnds
	return s.Queues.Follows(v.Leader) && now >= p.resumeAt && linked && !stopping && !planted.Is(planted.KeptMisplaced)
}

func (p *Passing) noteMisplaced(q *queues.Queue) {
	if p.hasMisplaced(q) && q.BeginPassing() {
		p.misplaced = append(p.misplaced, q)
	}
}

// Step hands some jobs over that are queued here and belong at the leader, or shares others. more says that it can go on
// when the link has room.
func (p *Passing) Step(now unit.Millis, fx *model.Effects) (more bool) {
	if !p.isBusy() || !p.mayPass(now) {
		return false
	}
	if len(p.misplaced) == 0 {
		p.shareSome(now, fx)
		return p.isBusy()
	}
	q := p.misplaced[0]
	p.misplaced[0] = nil
	p.misplaced = p.misplaced[1:]
	q.EndPassing()
	if p.hasMisplaced(q) {
		p.passSome(now, q, fx)
	}
	return p.isBusy()
}

// isBusy reports whether Passing.Step may have something to do.
func (p *Passing) isBusy() bool { return len(p.misplaced) > 0 || p.sharing.isDue() }

// AwaitsSlowLeader reports whether misplaced jobs wait here because the leader's link is up, but does not answer in time.
func (p *Passing) AwaitsSlowLeader() bool {
	s := p.shard
	v := s.Table.View()
	return p.isBusy() && v.Connected.Minus(v.Responsive()).Has(v.Leader)
}

package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// line has the jobs whose body or result a holder has missed. They are sent from the budget of the repair, and as the links have room.
// A job is in it at most once for each node.
type line struct {
	jobs    map[nodeset.Node][]jobid.ID // the next one first
	lined   map[linedJob]struct{}       // the same, for look-ups
	waiting nodeset.Set                 // the keys of jobs
}

type linedJob struct {
	id   jobid.ID
	node nodeset.Node
}

// lineUp lets a job wait until Renew sends some nodes its body or its result.
func (r *Repair) lineUp(h jobid.Handle, nodes nodeset.Set) {
	l := &r.line
	for node := range nodes.Each {
		job := linedJob{*r.shard.Table.Slot(h).ID(), node}
		if _, isLined := l.lined[job]; isLined {
			continue
		}
		if l.lined == nil {
			l.lined = map[linedJob]struct{}{}
			l.jobs = map[nodeset.Node][]jobid.ID{}
		}
		l.lined[job] = struct{}{}
		l.jobs[node] = append(l.jobs[node], job.id)
		l.waiting = l.waiting.With(node)
	}
}

// MustRenew reports whether Renew has work.
func (r *Repair) MustRenew() bool { return !r.line.waiting.Empty() }

// Renew sends the bodies and results that wait in line, as far as the links have room: up to n jobs and about most bytes. It returns how
// many bytes it has sent, and whether it can go on at once. It writes nothing to the AOF.
func (r *Repair) Renew(now unit.Millis, n int, most int64, fx *model.Effects) (sent int64, more bool) {
	s := r.shard
	l := &r.line
	before := len(fx.Outbox.Buf)
	for n > 0 && sent < min(most, bulkBytes) {
		// The line of a node without a link is emptied. A new link fills it again.
		linked := l.waiting.And(s.Table.View().Connected.Or(s.Table.View().Responsive()))
		turn := s.withRoom(linked, fx).Or(l.waiting.Minus(linked))
		if turn.Empty() {
			return sent, false
		}
		for node := range turn.Each {
			if id := l.next(node); linked.Has(node) {
				s.renew(now, &id, node, fx)
			}
			n--
		}
		sent = int64(len(fx.Outbox.Buf) - before)
	}
	return sent, r.MustRenew()
}

// next takes the first job out of the line of a node that waits.
func (l *line) next(node nodeset.Node) jobid.ID {
	id := l.jobs[node][0]
	l.jobs[node] = l.jobs[node][1:]
	delete(l.lined, linedJob{id, node})
	if len(l.jobs[node]) == 0 {
		delete(l.jobs, node)
		l.waiting = l.waiting.Without(node)
	}
	if l.waiting.Empty() {
		l.jobs = nil
		l.lined = nil
	}
	return id
}

// renew sends a node the body or the result of a job, if it still lacks that.
func (s *Shard) renew(now unit.Millis, id *jobid.ID, node nodeset.Node, fx *model.Effects) {
	to := nodeset.Of(node)
	switch h := s.Table.Handle(id); {
	case h == 0:
	case s.Table.Slot(h).State() == jobstate.Acked:
		if s.keptResultSize(id) > 0 {
			s.sendAcked(now, h, s.Table.Pending(h).And(to), fx)
		}
	case s.outdatedHolders(h).Minus(s.stuckHolders(h)).Has(node):
		s.sendRevised(now, h, to, fx)
		s.askRevision(h, to, fx)
	}
}

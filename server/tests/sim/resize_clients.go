package sim

import (
	"slices"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/store/unit"
)

// This file has the producers of the cluster in resize.go, and checks their replies.

const (
	producePeriod = 500 // milliseconds between two commands, at most
	keptPercent   = 10  // of the jobs stay until the end; a worker finishes the others at once
)

func (t *resizer) keepProducing() {
	if t.data.paused {
		return
	}
	if p := drawFrom(t.draws, t.members); p.runs() && !p.stopping {
		t.produceAt(p)
	}
	t.in(unit.Millis(t.draws.Int64N(producePeriod)), t.keepProducing)
}

// produceAt sends a job or a list element with the default copies.
func (t *resizer) produceAt(p *proc) {
	command := "ADDJOB arrivals job 0 " + lasting
	if !t.jobsOnly && t.draws.IntN(4) == 0 {
		command = "RPUSH list element"
	}
	wasRuled := p.node.Peers.Voters() >= quorum.Fewest
	q := t.send(p, command, func(reply string) {
		if len(idsIn(reply)) == 0 {
			t.send(p, "LPOP list", nil)
		} else {
			t.noteConfirmed(p, reply, wasRuled && p.needsMajority())
		}
	})
	note := q.onReply
	q.onReply = func(reply string) {
		note(reply)
		if undisturbed := q.sentAt >= max(t.calmFrom, p.since) && !p.stopping; undisturbed {
			t.require(acceptedCheck, !isError(reply), "%v", q)
		}
	}
}

// noteConfirmed is called when a node has confirmed a job. A node that has just ended still counts, because it had its copy.
func (t *resizer) noteConfirmed(p *proc, reply string, underRule bool) {
	id := idsIn(reply)[0]
	holders := slices.DeleteFunc(slices.Clone(t.procs), func(o *proc) bool { return !o.hasLive(id) })
	if underRule {
		t.require(secondCheck, len(holders) > 1, "node %d confirms %v, which only the nodes %v have", p.num, id, t.numbersOf(idsOfProcs(holders)))
	}
	if t.draws.IntN(100) >= keptPercent || len(holders) < min(2, len(t.procs)) {
		t.send(p, "ACKJOB "+reply, nil)
		return
	}
	t.data.open = append(t.data.open, id)
	t.data.arrivals = append(t.data.arrivals, id)
}

package sim

import (
	"slices"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// This file has the faults that end or suspend a process, and starts it again.

// restarter returns a function that restarts a process unless something else has restarted it.
func (n *faultInjector) restarter(p *proc) func() {
	life := p.boot
	return func() {
		if !p.alive && p.boot == life {
			n.restart(p)
		}
	}
}

// restart starts a process again. Its clock may have changed.
func (n *faultInjector) restart(p *proc) {
	s := n.s
	s.net.dropLinksTo(p)
	p.faults.begin(nodeDown) // also if it was stopped in good order: the clock of its machine changes
	p.setClock(max(-s.profile.clockJump, min(p.clockOffset+s.profile.drawClockJump(s.rng), s.profile.clockJump)))
	p.start()
}

func (n *faultInjector) kill(p *proc, down unit.Millis) {
	if !p.alive {
		return
	}
	s := n.s
	var held []*job
	if !p.logged {
		held = n.loseData(p)
	}
	s.net.resetLinks(p)
	n.endAndRestart(p, p.disk.Kill(), held, down)
}

// loseData is called before a node loses all that it knows. It returns the open jobs that the node has.
func (n *faultInjector) loseData(p *proc) []*job {
	p.faults.note(dataLoss, n.s.now+newsTime)
	p.promised = nil
	return n.s.clients.heldBy(p)
}

// allConnected reports whether all nodes run, have links to each other, and know that. Only then the next node may be
// restarted.
func (n *faultInjector) allConnected() bool {
	for _, p := range n.s.procs {
		if !p.alive || p.frozen || p.stopping || !p.links.allUp() {
			return false
		}
	}
	return !n.s.net.changed
}

const (
	stopTimeout     = 10 * second // a process that stops hands its jobs over for this long at most
	stopPollTime    = 20          // milliseconds between two checks whether all jobs are handed over
	resignPollTime  = 2           // the same for the lead
	lastAnswersTime = 100         // from its last report to its end
	disconnectTime  = 50          // milliseconds until its clients have disconnected
)

// stop ends a process in good order, as SIGTERM does, and calls again after some time.
func (n *faultInjector) stop(p *proc, down unit.Millis, again func()) {
	if !p.alive || p.stopping {
		return
	}
	p.stopping = true
	p.faults.begin(restarting)
	until := n.s.now + unit.Millis(peers.ChangeTime.Milliseconds())
	var look func()
	look = func() {
		if n.s.now < until && p.node.Departure.MustStayToVote() {
			p.in(stopPollTime, look)
			return
		}
		n.resign(p, down, again)
	}
	p.on(p.boot, look)
}

// resign goes on with stop when the other nodes do not need the vote of a leaving node any more.
func (n *faultInjector) resign(p *proc, down unit.Millis, again func()) {
	until := n.s.now + stopTimeout
	var look func()
	look = func() {
		if n.s.now < until && !p.node.Leader.Resigned() {
			p.in(resignPollTime, look)
			return
		}
		n.handOver(p, max(until, n.s.now+second), down, again)
	}
	p.node.Leader.BeginResigning()
	look()
}

// handOver goes on with stop when the node does not lead any more.
func (n *faultInjector) handOver(p *proc, until, down unit.Millis, again func()) {
	s := n.s
	p.retiring = true
	s.net.changed = true
	var look func()
	look = func() {
		left, whole := p.node.Departure.HandOverSome()
		if s.now < until && (!whole || left > 0 || !p.links.allSent()) {
			p.in(stopPollTime, look)
			return
		}
		if !p.links.allSent() { // the timeout ends the process like a kill: its last messages are lost
			p.faults.begin(nodeDown)
		}
		p.node.Departure.End()
		if !p.logged {
			s.noteStranded(p, s.now >= until)
		}
		if s.wholeBrokers { // their commands depend on its last report
			p.in(lastAnswersTime, func() { n.closeNode(p, down, again) })
		} else {
			n.closeNode(p, down, again)
		}
	}
	var retire func()
	retire = func() {
		if s.now < until && len(p.conns) > 0 {
			p.in(stopPollTime, retire)
			return
		}
		p.node.Departure.Retire()
		look()
	}
	p.broker.BeginStopping()
	p.wakeSessions()
	p.in(disconnectTime, retire)
}

// closeNode ends a process that has handed over its jobs.
func (n *faultInjector) closeNode(p *proc, down unit.Millis, again func()) {
	s := n.s
	var held []*job
	if !p.logged {
		p.emptiedAt = s.now
		if p.node.Peers.Size() == 1 { // FORGET has left it no node to hand anything to
			p.faults.note(dataLoss, s.now+newsTime)
		}
		p.node.Shards.ScanJobs(0, -1, nil, func(v *model.Job) bool { // no node has taken these
			if j := s.clients.byID[v.ID]; j != nil {
				j.faults.note(dataLoss, s.now+newsTime)
			}
			return true
		})
		held = slices.DeleteFunc(s.clients.heldBy(p), func(j *job) bool {
			return s.clients.copiesElsewhere(j, p) >= j.sync-j.lost
		})
	}
	s.net.resetLinks(p)
	if err := p.node.Close(); err != nil && !p.logFailed && !p.diskFaulty {
		s.fail("close", nil, "node %d does not stop: %v", p.num, err)
	}
	p.end(p.disk.Kill())
	p.atRisk = append(p.atRisk, held...)
	life := p.boot
	s.in(down, func() {
		if !p.alive && p.boot == life {
			again()
		}
	})
}

// powerLoss switches a machine off. Data that was not synced may be lost.
func (n *faultInjector) powerLoss(p *proc, down unit.Millis) {
	if !p.alive {
		return
	}
	s := n.s
	var held []*job
	if !p.alwaysSyncs() {
		held = s.clients.heldBy(p)
		if p.logged {
			p.faults.note(unsyncedLoss, s.now+newsTime)
		} else {
			p.faults.note(dataLoss, s.now+newsTime)
		}
	}
	s.clients.rememberPromises(p)
	n.endAndRestart(p, p.disk.CrashRandom(s.rng), held, down)
	s.net.dropSilentLinks(p)
}

// alwaysSyncs reports whether a node replies only when the data is synced. Then a power loss cannot lose it.
func (p *proc) alwaysSyncs() bool { return p.logged && p.policy == aof.Always }

func (p *proc) syncsByDefault() bool { return p.logged && p.policy == aof.Auto }

// endAndRestart ends a process, which leaves disk behind, and starts it again after some time. The jobs in held that
// the node does not have then are counted as lost.
func (n *faultInjector) endAndRestart(p *proc, disk *memfs.FS, held []*job, down unit.Millis) {
	p.faults.begin(nodeDown)
	n.s.clients.noteUnloggedTokens(p)
	p.end(disk)
	p.atRisk = append(p.atRisk, held...)
	n.s.in(down, n.restarter(p))
}

// wipe ends a process and removes its data.
func (n *faultInjector) wipe(p *proc, down unit.Millis) {
	if !p.alive {
		return
	}
	s := n.s
	held := n.loseData(p)
	s.net.resetLinks(p)
	n.endAndRestart(p, memfs.New(), held, down)
}

func (n *faultInjector) freeze(p *proc, ms unit.Millis) {
	if !p.alive || p.frozen {
		return
	}
	p.frozen = true
	p.since = n.s.now
	p.faults.begin(frozen)
	n.s.net.dropSilentLinks(p)
	n.endAfter(ms, func() { n.unfreeze(p) })
}

// unfreeze continues a frozen process.
func (n *faultInjector) unfreeze(p *proc) {
	if !p.alive || !p.frozen {
		return
	}
	p.frozen = false
	p.since = n.s.now
	p.faults.end(frozen, n.s.now)
	if p.node.Peers.Size() == 1 && len(n.s.procs) > 1 { // it was forgotten, and could not hear that it is a member again
		p.faults.note(forgotten, n.s.now+recoveryTime)
	}
	n.s.net.changed = true
	life := p.boot
	waiting := p.postponed
	p.postponed = nil
	for _, do := range waiting {
		p.on(life, do)
	}
}

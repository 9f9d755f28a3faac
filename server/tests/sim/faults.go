package sim

import (
	"slices"
	"syscall"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server/node"
)

// faultInjector causes faults and ends them.
type faultInjector struct {
	s                *sim
	healed           int    // how often heal was called; it has ended all earlier faults
	lastUnsyncedLoss int64  // when a disk last lost data that was not synced
	calmSince        int64  // jobs that are added from this time on are not affected by a fault; never: a fault is active
	wholeSince       int64  // the same for faults and restarts that separate nodes from others
	onAnswer         func() // a fault that waits for the next reply to an ADDJOB, or nil
}

func (n *faultInjector) init(s *sim) {
	n.s = s
	n.noteCalm(0)
}

// noteCalm notes that no fault is active, and that the cluster has recovered after some time. In simulations whose
// network misdelivers messages, a fault is always active.
func (n *faultInjector) noteCalm(after int64) {
	n.calmSince, n.wholeSince = n.s.now+after, n.s.now+after
	if n.s.profile.misdelivered > 0 {
		n.calmSince, n.wholeSince = never, never
	}
}

// settleTime is how long a fault may still affect new jobs after its end. Then all links are up, and no node suspects
// another.
const settleTime = 15 * second

// unaffected reports whether no fault can have affected a job.
func (n *faultInjector) unaffected(j *job) bool { return j.added >= n.calmSince }

// endAfter ends a fault after ms milliseconds, unless heal has ended it before.
func (n *faultInjector) endAfter(ms int64, do func()) {
	round := n.healed
	n.s.in(ms, func() {
		if n.healed == round {
			do()
		}
	})
}

// injectOrWait causes half of the faults at once. The others wait for the next reply to an ADDJOB, because a fault at
// that moment shows whether the reply was sent too early.
func (n *faultInjector) injectOrWait(step *Step, do func()) {
	if step.Arg&1 == 0 {
		do()
		return
	}
	n.onAnswer = do
}

// jobAnswered is called when an ADDJOB gets its reply.
func (n *faultInjector) jobAnswered() {
	if n.onAnswer != nil {
		n.s.in(0, n.onAnswer)
		n.onAnswer = nil
	}
}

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
	p.clockOffset += s.profile.drawClockJump(s.rng)
	p.clockOffset = max(-s.profile.clockJump, min(p.clockOffset, s.profile.clockJump))
	p.start()
}

func (n *faultInjector) do(step *Step, p *proc) {
	s := n.s
	switch step.Op {
	case opHeal:
		s.clients.writeEvent("all faults end")
		n.heal()
		return
	case opRestart: // not a fault: a restart in good order must not affect any job
		if n.allConnected() {
			n.stop(p, step.For, p.start)
			n.wholeSince = max(n.wholeSince, n.s.now+step.For+settleTime)
		}
		return
	}
	n.calmSince = never
	if !slices.Contains(harmlessForKeys, step.Op) {
		n.wholeSince = never
	}
	s.clients.writeEvent("fault: %s, node %d, %d ms", opNames[step.Op], p.num, step.For)
	switch step.Op {
	case opKill:
		n.kill(p, step.For)
	case opStop:
		n.stop(p, step.For, func() { n.restart(p) })
	case opPowerLoss:
		n.injectOrWait(step, func() { n.powerLoss(p, step.For) })
	case opPowerLossOfAll:
		n.injectOrWait(step, func() {
			for _, p := range s.procs {
				n.powerLoss(p, step.For)
			}
		})
	case opWipeDisk:
		n.wipe(p, step.For)
	case opFreeze:
		n.freeze(p, step.For)
	case opPartition, opOneWayCut, opResetLink, opSlowLink:
		n.damageNetwork(step)
	case opSlowDisk:
		p.slowDiskLag = 1 + int64(step.Arg%(2*second))
		n.endAfter(step.For, func() { p.slowDiskLag = 0 })
	case opFullDisk:
		disk := p.disk
		disk.SetCapacity(disk.Used() + int64(step.Arg%uint64(p.segment)))
		n.endAfter(step.For, func() { p.disk.SetCapacity(0) })
	case opBadDisk:
		n.breakDisk(p, step)
	case opLowMemory:
		if p.alive {
			p.maxMemory = 1 + p.node.Used()*int64(100+step.Arg%50)/100
			p.node.SetMaxMemory(p.maxMemory)
			n.endAfter(step.For, func() { n.endLowMemory(p) })
		}
	case opLeave:
		n.setLeaving(p, true)
		n.endAfter(step.For, func() { n.setLeaving(p, false) })
	case opForget:
		n.forget(p, step.For)
	case opJoin:
		if len(s.procs) < s.o.Nodes+2 {
			s.addNode()
		}
	default:
		p.on(p.boot, func() { n.doCommand(p, step) })
	}
}

// heal ends all faults.
func (n *faultInjector) heal() {
	s := n.s
	n.healed++
	n.onAnswer = nil
	n.noteCalm(settleTime)
	clear(s.net.extraLatency)
	for _, a := range s.procs {
		for _, b := range s.procs {
			if _, ok := s.net.cuts[[2]int{a.num, b.num}]; ok {
				s.net.endCut(a.num, b.num)
			}
		}
	}
	for _, p := range s.procs {
		p.slowDiskLag = 0
		p.disk.SetCapacity(0)
		p.disk.OnOp(nil)
		p.diskFaulty = false
		n.endForget(p)
		n.setLeaving(p, false)
		n.unfreeze(p)
		if !p.alive {
			n.restart(p)
		}
		n.endLowMemory(p)
	}
	s.net.changed = true
}

func (n *faultInjector) kill(p *proc, down int64) {
	if !p.alive {
		return
	}
	s := n.s
	var held []*job
	if !p.logged {
		s.clients.noteUntoldMoves(p)
		held = s.clients.heldBy(p)
	}
	s.net.resetLinks(p)
	n.endAndRestart(p, p.disk.Kill(), held, down)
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
	stopTimeout    = 10 * second // a process that stops hands its jobs over for this long at most
	stopPollTime   = 20          // milliseconds between two checks whether all jobs are handed over
	disconnectTime = 50          // milliseconds until its clients have disconnected
)

// stop ends a process in good order, as SIGTERM does, and calls again after some time.
func (n *faultInjector) stop(p *proc, down int64, again func()) {
	if !p.alive || p.stopping {
		return
	}
	s := n.s
	p.stopping, s.net.changed = true, true
	for _, w := range p.waiters {
		w.leave()
	}
	until := s.now + stopTimeout
	var look func()
	look = func() {
		left, whole := p.node.HandOverSome()
		if s.now < until && (!whole || left > 0 || !p.links.allSent()) {
			p.in(stopPollTime, look)
			return
		}
		p.node.TakeBack()
		n.closeNode(p, down, again)
	}
	p.in(disconnectTime, func() {
		p.node.Retire()
		look()
	})
}

// closeNode ends a process that has handed over its jobs.
func (n *faultInjector) closeNode(p *proc, down int64, again func()) {
	s := n.s
	var held []*job
	if !p.logged {
		s.clients.noteUntoldMoves(p)
		held = slices.DeleteFunc(s.clients.heldBy(p), func(j *job) bool {
			stale := j.movedAt > 0 && !n.unaffected(j) // the other copies may have the old id; see noteMissedMove
			return !stale && s.clients.copiesElsewhere(j, p) >= j.sync-j.lost
		})
	}
	s.net.resetLinks(p)
	if err := p.node.Close(); err != nil && !p.logFailed && !p.diskFaulty {
		s.fail("close", nil, "node %d does not stop: %v", p.num, err)
	}
	p.end(p.disk.Kill())
	p.atRisk = append(p.atRisk, held...)
	n.wholeSince = max(n.wholeSince, s.now+down+settleTime) // heal does not start a node that was still stopping
	life := p.boot
	s.in(down, func() {
		if !p.alive && p.boot == life {
			again()
		}
	})
}

// powerLoss switches a machine off. Data that was not synced may be lost.
func (n *faultInjector) powerLoss(p *proc, down int64) {
	if !p.alive {
		return
	}
	s := n.s
	var held []*job
	if !p.alwaysSyncs() {
		held = s.clients.heldBy(p)
		n.lastUnsyncedLoss = s.now
	}
	s.clients.rememberPromises(p)
	n.endAndRestart(p, p.disk.CrashRandom(s.rng), held, down)
	s.net.dropSilentLinks(p)
}

// alwaysSyncs reports whether a node replies only when the data is synced. Then a power loss cannot lose it.
func (p *proc) alwaysSyncs() bool { return p.logged && p.policy == aof.Always }

// endAndRestart ends a process, which leaves disk behind, and starts it again after some time. The jobs in held that
// the node does not have then are counted as lost.
func (n *faultInjector) endAndRestart(p *proc, disk *memfs.FS, held []*job, down int64) {
	p.end(disk)
	p.atRisk = append(p.atRisk, held...)
	n.s.in(down, n.restarter(p))
}

// wipe ends a process and removes its data.
func (n *faultInjector) wipe(p *proc, down int64) {
	if !p.alive {
		return
	}
	s := n.s
	s.clients.noteUntoldMoves(p)
	held := s.clients.heldBy(p)
	p.promised = nil
	s.net.resetLinks(p)
	n.endAndRestart(p, memfs.New(), held, down)
}

func (n *faultInjector) freeze(p *proc, ms int64) {
	if !p.alive || p.frozen {
		return
	}
	p.frozen, p.since = true, n.s.now
	n.s.net.dropSilentLinks(p)
	n.endAfter(ms, func() { n.unfreeze(p) })
}

// unfreeze continues a frozen process.
func (n *faultInjector) unfreeze(p *proc) {
	if !p.alive || !p.frozen {
		return
	}
	p.frozen, p.since = false, n.s.now
	n.s.net.changed = true
	life, waiting := p.boot, p.postponed
	p.postponed = nil
	for _, do := range waiting {
		p.on(life, do)
	}
}

// damageNetwork injects a fault of the network.
func (n *faultInjector) damageNetwork(step *Step) {
	s := n.s
	count := len(s.procs)
	a, b := step.Node%count, int(step.Arg%uint64(count))
	switch step.Op {
	case opPartition:
		sides := step.Arg | 1
		var ways [][2]int
		for i := range count {
			for j := range count {
				if sides>>i&1 != sides>>j&1 {
					ways = append(ways, [2]int{i, j})
				}
			}
		}
		for _, w := range ways {
			s.net.cut(w[0], w[1])
		}
		n.endAfter(step.For, func() {
			for _, w := range ways {
				s.net.endCut(w[0], w[1])
			}
		})
	case opOneWayCut:
		s.net.cut(a, b)
		n.endAfter(step.For, func() { s.net.endCut(a, b) })
	case opResetLink:
		for _, l := range s.net.linksBetween(a, b) {
			l.drop()
		}
	case opSlowLink:
		s.net.extraLatency[[2]int{a, b}] = 100 + int64(mix(step.Arg, 60)%(3*second))
		n.endAfter(step.For, func() { delete(s.net.extraLatency, [2]int{a, b}) })
	}
}

// breakDisk makes all operations of a disk fail, after up to 200 more.
func (n *faultInjector) breakDisk(p *proc, step *Step) {
	left := int(step.Arg % 200)
	p.diskFaulty = true
	p.disk.OnOp(func(memfs.Op) error {
		left--
		if left < 0 {
			return syscall.EIO
		}
		return nil
	})
}

func (n *faultInjector) endLowMemory(p *proc) {
	p.maxMemory = 0
	if p.alive {
		p.node.SetMaxMemory(0)
	}
}

func (n *faultInjector) setLeaving(p *proc, on bool) {
	if p.leaving == on {
		return
	}
	p.leaving = on
	n.s.net.changed = true
	p.on(p.boot, func() { p.node.SetLeaving(on) })
}

// forget removes a node from the cluster for some time.
func (n *faultInjector) forget(p *proc, ms int64) {
	s := n.s
	if s.net.forgotten[p.num] {
		return
	}
	for _, j := range s.clients.heldBy(p) {
		s.clients.countLoss(p, j)
	}
	s.clients.noteForgotten(p)
	s.net.forgotten[p.num] = true
	s.net.changed = true
	n.endAfter(ms, func() { n.endForget(p) })
}

func (n *faultInjector) endForget(p *proc) {
	if n.s.net.forgotten[p.num] {
		n.s.clients.noteForgotten(p) // copies were on their way when it was forgotten
		delete(n.s.net.forgotten, p.num)
		n.s.net.changed = true
	}
}

// doCommand runs a command of an administrator.
func (n *faultInjector) doCommand(p *proc, step *Step) {
	s := n.s
	var pos node.LogPos
	switch step.Op {
	case opFlush:
		s.clients.noteUntoldMoves(p)
		held := s.clients.heldBy(p)
		p.promised = nil
		if err := p.node.Flush(&pos); err == nil || len(held) > 0 {
			for _, j := range held {
				j.flushed = true
				s.clients.countLoss(p, j)
			}
		}
		p.whenSynced(pos, func() {})
	case opRewrite:
		_ = p.node.Rewrite(func(error) {}) // a node without a log returns an error
	case opSwitchLog:
		n.switchLog(p)
	}
}

// switchLog switches the log of a node on or off, as CONFIG SET appendonly does.
func (n *faultInjector) switchLog(p *proc) {
	s := n.s
	if p.logged {
		p.logged, p.promised = false, nil
		if err := p.node.StopLog(); err != nil && !p.logFailed && !p.diskFaulty && !isFull(err) {
			s.fail("log", nil, "node %d does not switch its log off: %v", p.num, err)
		}
		return
	}
	var outcome error
	if err := p.node.StartLog(p.logOptions(), func(err error) { outcome = err }); err != nil || outcome != nil {
		if outcome != nil {
			_ = p.node.StopLog() // the log is incomplete
		}
		return
	}
	p.logged = true
	p.tickLog()
}

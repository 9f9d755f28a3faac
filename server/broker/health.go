package broker

import (
	"time"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store/unit"
)

// A node that cannot do its work is sick. Its peers see it as silent, and take over its jobs and schedules. So it must
// not deliver or change jobs itself: it refuses such commands, and says that it is not ready.

// Sickness says why a node cannot work.
type Sickness struct {
	Name    string // one word, for INFO
	Reason  string // for people
	Details string // what only authenticated clients may read; may be ""
}

// String returns the reason with its details.
func (s *Sickness) String() string {
	if s.Details == "" {
		return s.Reason
	}
	return s.Reason + ": " + s.Details
}

var (
	diskHangs       = &Sickness{Name: "disk-hangs", Reason: "the disk of its append-only file does not respond"}
	diskFull        = &Sickness{Name: "disk-full", Reason: "the disk of its append-only file is full, and the space that it had reserved is used up"}
	inboundBlocked  = &Sickness{Name: "inbound-blocked", Reason: "the other nodes do not connect to it: a firewall blocks them, or they have forgotten it"}
	outboundBlocked = &Sickness{Name: "outbound-blocked", Reason: "it cannot connect to the other nodes, although they connect to it"}
	recovering      = &Sickness{Name: "recovering", Reason: "it is learning what the other nodes have done meanwhile"}

	removed = &Sickness{Name: "removed", Reason: "the other nodes have removed it with CLUSTER FORGET, so its jobs are outdated; stop it, " +
		"or add it as an empty node with CLUSTER RESET HARD and CLUSTER MEET"}
)

const (
	cloneName = "clone"

	// checkEvery is the time between two checks. Stalls are counted in checks, so a process that was stopped does not
	// blame its disk.
	checkEvery = 100 * time.Millisecond

	// A node is sick if a fault has lasted for a third of cluster-node-timeout, but at least for minFaultTime.
	minFaultTime = 2 * time.Second

	// recoveryTime is how long a node stays sick after its fault has ended. Meanwhile its links come back, and it hears
	// which jobs the others have taken over.
	recoveryTime = 2 * time.Second
)

// Sickness returns why the node cannot work, or nil if it can.
func (b *Broker) Sickness() *Sickness {
	sick := b.sickness.Load()
	switch { // the removal and the majority cannot wait for the next check
	case sick != nil && sick != removed:
		return sick
	case b.Cluster != nil && b.Cluster.Removed():
		return removed
	case b.Node.Peers.MissesMajority():
		return &Sickness{Name: "no-majority", Reason: peers.NoMajority, Details: b.Node.Peers.MissingNodes()}
	}
	return nil
}

// Health returns the node's sickness, or else its impairment. name is "" if it has neither.
func (b *Broker) Health() (name, reason string, sick bool) {
	if sickness := b.Sickness(); sickness != nil {
		return sickness.Name, sickness.String(), true
	}
	impairment := b.Node.Peers.Impairment()
	return impairment.Name, impairment.Reason, false
}

// doctor has the state of the health checks. Only one goroutine at a time uses it.
type doctor struct {
	b         *Broker
	stalls    aof.StallWatch
	faultFrom time.Time // when the first fault of this sickness began
	faultSeen time.Time // at the last check that found a fault
	suspended bool      // the links are

	// At the last check.
	minority bool
	inForce  bool   // the majority rule was
	ruleGap  string // the name of Peers.RuleGap
}

// WatchHealth checks whether the node can work, until the broker ends. The first check is done when it returns.
func (b *Broker) WatchHealth() {
	d := &doctor{b: b}
	d.check()
	b.Go(b.followTwinHints)
	b.Go(func() {
		tick := time.NewTicker(checkEvery)
		defer tick.Stop()
		for {
			select {
			case <-b.ending.Done():
				return
			case <-tick.C:
				d.check()
			}
		}
	})
}

// check looks for a fault, and makes the node sick or healthy. It never waits for the disk.
func (d *doctor) check() {
	b := d.b
	now := time.Now()
	fault, lasted := d.findFault()
	next := fault
	old := b.sickness.Load()
	switch {
	case fault != nil:
		d.faultSeen = now
	case old == removed: // nobody has kept anything for it to learn
	case old != nil && now.Sub(d.faultSeen) < recoveryTime:
		next = recovering
	}
	if changed := (next == nil) != (old == nil) || next != nil && *next != *old; changed {
		d.become(next, now, lasted)
	}
	// Blocked links stay open, or the node could not see that they work again. They heal like a partition.
	suspend := fault != nil && fault != inboundBlocked && fault != outboundBlocked
	switch {
	case suspend && !d.suspended:
		b.Node.Peers.SuspendLinks(fault.Reason, lasted)
	case !suspend && d.suspended:
		b.Node.ResumeLinks(now.Sub(d.faultFrom))
	}
	d.suspended = suspend
	d.logMajority()
	d.logRule()
	if fault == diskHangs || fault == diskFull {
		b.eachClient(killIfAwaitsLog)
	}
}

// logMajority logs when the node has lost its majority, or has one again.
func (d *doctor) logMajority() {
	p := d.b.Node.Peers
	switch {
	case p.MissesMajority() && !d.minority:
		d.minority = true
		d.b.Log.Warn("this node has no majority, and refuses commands that add, deliver or change jobs", "reason", p.MissingNodes(), "voters", p.Voters())
		d.b.eachClient((*Client).Wake) // waiting commands end
	case d.minority && !p.LacksMajority():
		d.minority = false
		d.b.Log.Info("this node has a majority", "voters", p.Voters())
	}
}

// logRule logs when the majority rule takes effect or ends, and why it does not protect the cluster.
func (d *doctor) logRule() {
	p := d.b.Node.Peers
	if inForce := p.Voters() > 0; inForce != d.inForce && !p.LacksMajority() {
		d.inForce = inForce
		if inForce {
			d.b.Log.Info("the majority rule is in force", "voters", p.Voters())
		} else {
			d.b.Log.Info("the majority rule is no longer in force")
		}
	}
	if gap := p.RuleGap(); gap.Name != d.ruleGap {
		d.ruleGap = gap.Name
		if gap.Name != "" {
			d.b.Log.Warn("in a network partition, both sides would work and run the same jobs; fix the reported reason", "reason", gap.Reason)
		}
	}
}

// findFault returns what keeps the node from working now, or nil. lasted is how long that has gone on, at least.
func (d *doctor) findFault() (fault *Sickness, lasted time.Duration) {
	b := d.b
	if twin, ok := b.Cluster.Twin(); ok {
		return &Sickness{Name: cloneName, Reason: "it has the id of the running node at " + twin.String() +
			"; stop it and empty its dir, or send it CLUSTER RESET HARD"}, 0
	}
	if b.Cluster.Removed() {
		return removed, 0
	}
	timeout := b.nodeTimeout()
	threshold := max(timeout/3, minFaultTime)
	blocking, background := b.Node.AOF.Stall(&d.stalls, checkEvery)
	if blocking > 0 {
		b.Node.Leader.NoteStall(unit.Millis(checkEvery.Milliseconds()))
	}
	if blocking >= threshold || background >= max(timeout, threshold) {
		return diskHangs, max(blocking, background)
	}
	if b.Node.AOF.Starved() && b.Node.Peers.Size() > 1 { // it could neither deliver its jobs nor hand them over
		return diskFull, threshold
	}
	switch b.Node.Peers.BlockedLinks(threshold) {
	case replication.Inbound:
		return inboundBlocked, threshold
	case replication.Outbound:
		return outboundBlocked, threshold
	}
	return nil, 0
}

// become changes the health of the node. next is nil if it can work.
func (d *doctor) become(next *Sickness, now time.Time, lasted time.Duration) {
	b := d.b
	old := b.sickness.Swap(next)
	b.Node.Leader.SetSick(next != nil)
	if old == nil {
		d.faultFrom = now.Add(-lasted)
		b.Node.SuspendSchedules()
		b.eachClient((*Client).Wake) // waiting commands end
	}
	switch next {
	case nil:
		b.Node.ResumeSchedules(now.Sub(d.faultFrom))
		b.Log.Info("this node works again", "after", now.Sub(d.faultFrom).Round(checkEvery))
	case recovering:
	default:
		b.Log.Error("this node cannot work, and leaves its jobs to the other nodes; fix the reported reason, see docs/operate/troubleshooting.md",
			"reason", next.Reason)
	}
}

// eachClient calls do for each connection, each HTTP request that waits, and each forwarded session.
func (b *Broker) eachClient(do func(*Client)) {
	for _, c := range b.Clients.All() {
		do(c)
	}
	b.Waiting.each(do)
	b.Accepted.each(do)
}

// killIfAwaitsLog closes a connection whose replies wait for the disk. No reply would be true: the commands may still
// take effect.
func killIfAwaitsLog(c *Client) {
	if c.AwaitsLog.Load() && !c.Killed.Load() {
		c.Kill()
	}
}

package sim

import (
	"slices"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file follows the copies of each job: which nodes have got one, which have lost it, and when that is repaired.

// holder is a node that has had a job, was sent a copy, or has kept its acknowledgement for the others.
type holder struct {
	p        *proc
	since    unit.Millis
	copyAt   unit.Millis // when it got its present copy
	dropped  bool        // a message has made it give up that copy of a moved job
	passedAt unit.Millis // when it last passed the job to another node, or ran a command for it
	movedAt  unit.Millis // when it last gave the job a new id
	last     delivery    // the latest one with a token that a client has received from this copy
}

// holder returns the entry of a node among the holders of a job, which it adds if it is missing.
func (j *job) holder(p *proc) *holder {
	i := slices.IndexFunc(j.holders, func(h holder) bool { return h.p == p })
	if i < 0 {
		i = len(j.holders)
		j.holders = append(j.holders, holder{p: p, since: p.s.now, copyAt: p.s.now})
	}
	return &j.holders[i]
}

// bringsCopy reports whether messages of a kind give the receiver a copy of a job.
func bringsCopy(k wire.Kind) bool {
	return k == wire.KindReplJob || k == wire.KindYourJob || k == wire.KindMoved
}

// jobIn returns the job that a frame is about, or nil.
func (c *clients) jobIn(frame []byte) *job {
	m, err := decodeFrame(frame)
	if err != nil || m.ID == (jobid.ID{}) {
		return nil
	}
	return c.find(m.ID)
}

// notePost is called when a node sends a frame to another one.
func (c *clients) notePost(from, to *proc, frame []byte) {
	kind := frameKind(frame)
	if kind == wire.KindSchedule {
		m, _ := decodeFrame(frame)
		c.checkCounted(from, m.Message.(*wire.Schedule))
	}
	if kind == wire.KindDropped {
		c.noteHandOver(from, frame)
	}
	if kind == wire.KindKey {
		c.noteKeeper(to, frame)
	}
	if !bringsCopy(kind) && kind != wire.KindSetAck {
		return
	}
	m, err := decodeFrame(frame)
	if err != nil {
		return
	}
	switch m := m.Message.(type) {
	case *wire.ReplJob:
		c.noteReached(to, m.Job.Body)
	case *wire.YourJob:
		c.noteReached(to, m.Job.Body)
	}
	j := c.find(m.ID)
	if j == nil {
		return
	}
	if w, ok := waitEndedBy(m, from, to); ok && c.lostRequests[w] {
		delete(c.lostRequests, w)
		delete(c.waitsSince, w) // the wait so far was for the lost job
	}
	copiesAgain := bringsCopy(kind) && len(j.deliveries) > 0 // the receiver may have forgotten that delivery
	if h := j.holder(from); kind == wire.KindYourJob || copiesAgain {
		h.passedAt = c.s.now
	}
	if _, orphan := m.Message.(*wire.OrphanAck); orphan {
		j.orphanAck = true
	}
	if bringsCopy(kind) || from.stopping { // a node that stops leaves its acknowledgements to another one
		j.holder(to)
	}
}

// watchCopy calls receive, which gives a frame to a node. It notes if the node gets or drops a copy because of that.
func (c *clients) watchCopy(p *proc, frame []byte, receive func()) {
	var m wire.Envelope
	if kind := frameKind(frame); bringsCopy(kind) || kind == wire.KindSetAck {
		m, _ = decodeFrame(frame) // the node complains about a bad frame
	}
	if m.Message == nil || c.find(m.ID) == nil {
		receive()
		return
	}
	j := c.find(m.ID)
	had := p.hasLive(m.ID)
	if bringsCopy(m.Kind) && !had {
		h := j.holder(p)
		h.copyAt = c.s.now
		h.dropped = false
		h.last = delivery{}
	}
	checkStale := func(string, bool) {}
	ack, orphan := m.Message.(*wire.OrphanAck)
	orphan = orphan && ack.Token != 0 && !j.ackSent
	if orphan && had {
		checkStale = c.expectRefusal(p, j, &delivery{id: m.ID, token: ack.Token})
	}
	_, keptAck := p.node.Shards.OrphanAck(&m.ID)
	checkKept := c.expectKept(p, j)
	receive()
	checkKept()
	if _, keeps := p.node.Shards.OrphanAck(&m.ID); bringsCopy(m.Kind) && keptAck && !keeps && !p.hasLive(m.ID) {
		j.ackSent = true // the copy has met an acknowledgement, and its sender knew no later token
	}
	ended := m.Kind == wire.KindSetAck && had && !p.hasLive(m.ID)
	checkStale("ACKJOB at another node", ended)
	if !ended {
		return
	}
	j.ackSent = j.ackSent || orphan
	c.checkOutcome(p, j, m.ID)
}

// checkOutcome checks that WAITJOB says done only for a job that a consumer has acknowledged.
func (c *clients) checkOutcome(p *proc, j *job, id jobid.ID) {
	if !p.getUnfinished(&id, func(*model.Job) {}) {
		return
	}
	done := false
	if !j.ackSent && !j.fastAcked {
		outcome, _ := p.node.Shards.Watch(&id)
		done = outcome == wire.Done
	}
	if c.s.violates("outcome", j, done) {
		c.s.fail("outcome", j, "node %d says that %v is done, but nobody has acknowledged it", p.num, j)
	}
}

// heldBy returns the open jobs that a process has. Call it before a fault that may lose them.
func (c *clients) heldBy(p *proc) (held []*job) {
	c.eachOpenJob(func(j *job) {
		if p.holds(j) {
			held = append(held, j)
		}
	})
	return held
}

// copiesElsewhere returns how many other nodes have a copy of a job.
func (c *clients) copiesElsewhere(j *job, but *proc) (n int) {
	for _, p := range c.s.procs {
		if p == but || !p.alive {
			continue
		}
		p.get(j, func(v *model.Job) {
			if seeksHolders := j.spec.External && v.State == model.WaitRepl; !seeksHolders {
				n++
			}
		})
	}
	return n
}

// countMissing counts the jobs that a process has lost, after its restart.
func (c *clients) countMissing(p *proc) {
	for _, j := range p.atRisk {
		if !p.holds(j) {
			c.countLoss(p, j)
		}
	}
	p.atRisk = nil
}

// countLoss records that a process has lost its copy of a job.
func (c *clients) countLoss(p *proc, j *job) {
	j.lost++
	j.lostAt = c.s.now
	c.writeHistory(j, "node %d has lost its copy: %d lost and not replaced, SYNC %d", p.num, j.lost, j.sync)
}

// noteHandOver records that a leaving node has given its copy of a job to another node. If that node had a copy before,
// there is one copy less.
func (c *clients) noteHandOver(p *proc, frame []byte) {
	m, err := decodeFrame(frame)
	if err != nil {
		return
	}
	j := c.byID[m.ID]
	if j == nil {
		return
	}
	j.droppedAt = c.s.now
	if j.settled() || m.Message.(*wire.Dropped).Holders.Empty() { // without holders, it never had a copy
		return
	}
	if j.handedOverBy == p && j.handedOverAt == c.s.now {
		return // count it once, although the node tells several others
	}
	j.handedOverBy = p
	j.handedOverAt = c.s.now
	if c.copiesElsewhere(j, p) < j.sync-j.lost {
		c.countLoss(p, j)
	}
}

const copiesLost excuse = "SYNC copies lost before a repair"

// mayBeLost returns an exemption if as many nodes as the SYNC of a job have lost their copy, and none was replaced between.
func (j *job) mayBeLost() excuse { return copiesLost.when(j.lost >= j.sync) }

// repairCheckTime is the time between two looks at the jobs that a fault has touched.
const repairCheckTime = second

// watchRepairs notes every repairCheckTime which jobs have recovered from their faults.
func (s *sim) watchRepairs() {
	c := &s.clients
	c.eachOpenJob(func(j *job) {
		if s.dropsExpired() && s.now+repairCheckTime >= s.earliestExpiry(j) {
			c.checkExists(j)
		}
		if j.lost > 0 && j.answered && c.safeCopies(j) >= j.sync {
			j.lost = 0
			c.writeHistory(j, "its lost copies are replaced")
		}
		switch {
		case j.ackSent: // a holder that has forgotten the job seems to agree with everybody
		case s.faultAtHolder(j, anyFault|requeuing, j.agreedAt) == "":
			j.agreedAt = s.now
		case s.faultAtHolder(j, anyFault|requeuing, s.now) == "" && c.holdersAgree(j):
			j.agreedAt = s.now
			c.writeHistory(j, "its faults are repaired, and its holders agree")
		}
	})
	s.in(repairCheckTime, s.watchRepairs)
}

// safeCopies returns how many running members of the cluster have a copy of a job.
func (c *clients) safeCopies(j *job) (n int) {
	for _, h := range j.holders {
		if h.p.alive && !c.s.net.forgotten[h.p.num] {
			h.p.getUnfinished(&j.id, func(v *model.Job) {
				if v.State != model.Acked && v.State != model.WaitRepl {
					n++
				}
			})
		}
	}
	return n
}

// holdersAgree reports whether the nodes with a copy of a job know each other and have it under the same id and
// generation, and whether it is in one place: in a queue or at a consumer, unless it is dead or backs off.
func (c *clients) holdersAgree(j *job) bool {
	type version struct {
		id         jobid.ID
		generation uint32
	}
	var procs []*proc
	var known [][]string
	versions := map[version]bool{}
	places := 0
	rests := false
	if c.s.now < j.lease.until {
		places++
	}
	for _, h := range j.holders {
		if !h.p.alive {
			return false
		}
		for _, id := range j.ids() {
			h.p.getUnfinished(&id, func(v *model.Job) {
				if v.State == model.Acked {
					return
				}
				procs = append(procs, h.p)
				known = append(known, h.p.node.Peers.Names(v.Holders))
				seen := version{id: v.ID}
				if v.Attributes != nil {
					seen.generation = v.Attributes.Generation
					rests = rests || v.State == model.Dead || v.Attributes.BackingOff
				}
				versions[seen] = true
				if v.State == model.Queued {
					places++
				}
			})
		}
	}
	placed := places == 1 || places == 0 && rests
	return len(versions) <= 1 && placed && knowEachOther(procs, known)
}

// knowEachOther reports whether all these nodes are in each list of holders.
func knowEachOther(procs []*proc, holders [][]string) bool {
	for _, list := range holders {
		if slices.ContainsFunc(procs, func(p *proc) bool { return !slices.Contains(list, p.node.Self.ID()) }) {
			return false
		}
	}
	return true
}

// noteLate is called when a message will come late, because TCP must send it or an earlier one again.
func (c *clients) noteLate(l *link, frame []byte, arrives unit.Millis) {
	var seen []*job
	for _, m := range messagesIn(frame) {
		j := c.find(m.ID)
		if j == nil || m.ID == (jobid.ID{}) || slices.Contains(seen, j) {
			continue
		}
		seen = append(seen, j)
		c.writeHistory(j, "%v from node %d to node %d will take %d ms", m.Kind, l.from.num, l.to.num, arrives-c.s.now)
		if j.lateArrival > 0 && c.s.now < j.lateArrival+newsTime {
			j.faults.note(lateMessages, arrives+newsTime)
		}
		j.lateArrival = max(j.lateArrival, arrives)
	}
}

// noteMisdelivery is called when a message is repeated or out of order.
func (c *clients) noteMisdelivery(l *link, frame []byte) {
	j := c.jobIn(frame)
	if j == nil {
		c.misdeliveredTo[l.to] = c.s.now + longestMisdelivery
		return
	}
	c.writeHistory(j, "fault: %v from node %d to node %d is misdelivered", frameKind(frame), l.from.num, l.to.num)
	j.faults.note(misdelivery, c.s.now+longestMisdelivery+newsTime)
	m, _ := decodeFrame(frame)
	if w, ok := waitEndedBy(m, l.from, l.to); ok {
		c.lostRequests[w] = true
	}
}

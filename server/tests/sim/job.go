package sim

import (
	"fmt"
	"slices"

	"github.com/disqo/disqo/store"
)

// job is what the clients know about a job, and what the simulation knows about its copies.
type job struct {
	number     int         // counted from 1
	spec       *store.Spec // as it was added
	id         store.ID
	formerIDs  []store.ID // if it was moved to another queue
	formerly   []string   // the queues where it was before
	movedAt    int64
	movedTo    store.ID
	late       [2]int64 // when the last two messages about it were sent that came late, because the network had lost packets
	split      bool     // a holder may never hear of a move, or two nodes moved the job without hearing of each other
	queue      string
	body       string
	atMostOnce bool
	retry      int64 // milliseconds
	added      int64 // when its ADDJOB was sent
	notBefore  int64 // end of its DELAY
	expires    int64 // end of its TTL
	repl       int   // how many nodes should have it
	sync       int   // how many nodes must have it when its ADDJOB gets a reply

	answered bool // its ADDJOB returned an ID
	refused  bool // its ADDJOB returned an error, so it was not added

	delivered     int    // how often clients received it
	firstDelivery int64  // when it was delivered first
	ackSent       bool   // an ACKJOB was sent
	acked         int64  // when an ACKJOB first got a reply; 0: not yet
	unknownSince  int64  // since when no node was seen to know it after its acknowledgement; 0: a node knows it
	forgottenAt   int64  // when it was certain that no node knows it any more; 0: not yet
	deleted       bool   // by DELJOB, FASTACK, QPURGE or because its producer gave up
	touched       bool   // a command may have queued it again, or earlier
	maxTries      int    // MAXTRIES; 0: unlimited
	key           string // UNIQUE; "": it has none, or was moved
	reserved      int64  // until when the key stays taken at least
	keyWait       int64  // how long its ADDJOB may have waited for the key; the TTL begins after that
	nacked        int64  // when the last NACK was sent
	buries        int    // BURYs that were sent
	kicks         int    // KICKs that may have queued it
	buried        int64  // when a BURY got a reply; 0: never, or a KICK came later
	lost          int    // nodes that lost their copy because of a fault
	lostAt        int64  // when the last one did
	flushed       bool   // a FLUSHALL deleted a copy, which is not replaced
	handedOverBy  *proc  // the last node that handed its copy over before it left
	checks        []jobCheck
}

// settled reports whether clients no longer expect the job: it was refused, deleted, acknowledged, or delivered once.
func (j *job) settled() bool {
	return j.refused || j.deleted || j.acked != 0 || j.atMostOnce && j.delivered > 0
}

func (j *job) String() string {
	return fmt.Sprintf("job %d %v (%s, retry %d ms, sync %d, added after %d ms)", j.number, j.id, j.queue, j.retry, j.sync, j.added)
}

// add records a job whose ADDJOB is about to be sent.
func (c *clients) add(j *job) *job {
	j.number = len(c.jobs) + 1
	j.added = c.s.now
	c.jobs = append(c.jobs, j)
	c.openJobs = append(c.openJobs, j)
	return j
}

// eachOpenJob calls yield for each job that clients still expect, and removes the others from openJobs.
func (c *clients) eachOpenJob(yield func(j *job)) {
	kept := c.openJobs[:0]
	for _, j := range c.openJobs {
		if !j.settled() && c.s.now <= j.expires {
			kept = append(kept, j)
			yield(j)
		}
	}
	clear(c.openJobs[len(kept):])
	c.openJobs = kept
}

// checkDelivery checks a job that a client received: it must exist, come in time, and not come again without reason.
func (c *clients) checkDelivery(p *proc, d *delivery) *job {
	s := c.s
	s.result.Delivered++
	s.hash.add(uint64(s.now), uint64(p.num))
	s.hash.bytes(d.id[:])
	j := c.find(d.id)
	switch {
	case j == nil:
		s.fail("unexpected", nil, "node %d delivers %v, which nobody added", p.num, d.id)
	case j.refused:
		s.fail("unexpected", j, "node %d delivers %v, although ADDJOB returned an error", p.num, j)
	case j.body != d.body || j.queue != d.queue && (!slices.Contains(j.formerly, d.queue) || !j.deleted && s.faults.unaffected(j)):
		s.fail("unexpected", j, "node %d delivers %v with the wrong body or queue: %.40q, %s", p.num, j, d.body, d.queue)
	}
	c.writeHistory(j, "a client receives it from node %d", p.num)
	slack := s.slack(j)
	switch {
	case j.atMostOnce && j.delivered > 0:
		s.fail("twice", j, "node %d delivers %v again, although its RETRY is 0", p.num, j)
	case d.sentAt < j.notBefore-slack && !j.touched:
		s.fail("early", j, "node %d delivers %v %d ms before the end of its DELAY", p.num, j, j.notBefore-d.sentAt)
	case d.sentAt > j.expires+j.keyWait+slack:
		s.fail("late", j, "node %d delivers %v %d ms after the end of its TTL", p.num, j, d.sentAt-j.expires)
	}
	if j.forgottenAt > s.faults.lastUnsyncedLoss {
		s.fail("revived", j, "node %d delivers %v, which was acknowledged and which no node knew", p.num, j)
	}
	c.checkOver(p, j, d.sentAt, "delivers")
	if s.faults.unaffected(j) && j.delivered > 0 && !j.touched && !s.retryTooShort(j) && !s.bothLate(j) && d.sentAt < j.firstDelivery+j.retry-calmSlack/10 {
		s.fail("duplicate", j, "node %d delivers %v again %d ms after the first delivery, without a fault", p.num, j, d.sentAt-j.firstDelivery)
	}
	j.rename(d.id, d.queue)
	if j.delivered == 0 {
		j.firstDelivery = d.sentAt
	} else {
		s.result.Duplicates++
	}
	j.delivered++
	return j
}

// checkOver checks that a node does not deliver or move a job that all nodes know to be acknowledged or buried. Before
// they know it, the job can be moved. Then it lives on, so only what clients are told after that counts.
func (c *clients) checkOver(p *proc, j *job, at int64, does string) {
	s := c.s
	switch {
	case j.deleted || !s.faults.unaffected(j):
	case j.acked > j.movedAt && at > s.toldUntil(j.acked):
		s.fail("undone", j, "node %d %s %v %d ms after it was acknowledged, without a fault", p.num, does, j, at-j.acked)
	case j.buried > j.movedAt && at > s.toldUntil(j.buried):
		s.fail("dead", j, "node %d %s %v %d ms after it was buried, without a fault", p.num, does, j, at-j.buried)
	}
}

// toldUntil returns by when all nodes know something that a client was told at a time, if there is no fault. Nodes that
// were down hear of it after their start.
func (s *sim) toldUntil(at int64) int64 {
	for _, p := range s.procs {
		at = max(at, p.since)
	}
	return at + calmSlack
}

// noteLate is called when a message will come late.
func (c *clients) noteLate(data []byte) {
	if m, err := decodeFrame(data); err == nil && c.byID[m.ID] != nil {
		j := c.byID[m.ID]
		j.late = [2]int64{c.s.now, j.late[0]}
	}
}

// bothLate reports whether two messages about a job came late in the last seconds. They can be the question whether a
// node has the job, and its answer. The node that asks waits 250 ms for it.
func (s *sim) bothLate(j *job) bool { return j.late[1] > 0 && s.now-j.late[1] < 2*second }

// retryTooShort reports whether a job's RETRY can end before the node learns who has the job. That takes up to
// 400 ms if TCP must send both the question and the answer again.
func (s *sim) retryTooShort(j *job) bool { return s.profile.loss > 0 && j.retry < 2*second }

// calmSlack is how long it takes until all nodes know that a job is acknowledged, if there is no fault.
const calmSlack = 2 * second

// slack returns how much too early or too late a job may come. Clocks are wrong, and nodes tell each other the time
// that is left, without the time that the message takes.
func (s *sim) slack(j *job) int64 {
	slack := int64(second)
	if !s.faults.unaffected(j) {
		slack = 30*second + 2*s.profile.clockJump
	}
	return slack + s.profile.drift*20*minute/1_000_000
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
	c.writeHistory(j, "node %d has lost its copy: %d lost so far, SYNC %d", p.num, j.lost, j.sync)
}

// noteHandOver records that a leaving node has given its copy of a job to another node. If that node had a copy before,
// there is one copy less.
func (c *clients) noteHandOver(p *proc, frame []byte) {
	m, err := decodeFrame(frame)
	if err != nil {
		return
	}
	j := c.byID[m.ID]
	if j == nil || j.settled() || j.handedOverBy == p || m.Holders.Empty() { // without holders, it never had a copy
		return
	}
	j.handedOverBy = p // count it once, although the node tells several others
	if c.copiesElsewhere(j, p) < j.sync-j.lost {
		c.countLoss(p, j)
	}
}

// watchCopy calls receive, which gives a frame to a node. It notes if the node drops a copy because of that frame.
func (c *clients) watchCopy(p *proc, frame []byte, receive func()) {
	var m *store.Message
	if frameKind(frame) == store.MsgSetAck {
		m, _ = decodeFrame(frame) // the node complains about a bad frame
	}
	had := m != nil && p.hasLive(m.ID)
	if receive(); !had || p.hasLive(m.ID) {
		return
	}
	c.checkOutcome(p, m.ID)
	if j := c.find(m.ID); j != nil && j.movedAt > 0 {
		c.noteMissedMove(p, j)
	}
}

// checkOutcome checks that WAITJOB says done only for a job that a consumer has acknowledged.
func (c *clients) checkOutcome(p *proc, id store.ID) {
	j := c.find(id)
	if j == nil || j.ackSent || !p.node.Get(&id, func(*store.Job) {}) {
		return
	}
	if outcome, _ := p.node.Watch(&id); outcome == store.Done {
		c.s.fail("outcome", j, "node %d says that %v is done, but nobody has acknowledged it", p.num, j)
	}
}

// copiesElsewhere returns how many other nodes have a copy of a job.
func (c *clients) copiesElsewhere(j *job, but *proc) (n int) {
	for _, p := range c.s.procs {
		if p != but && p.holds(j) {
			n++
		}
	}
	return n
}

// mayBeLost reports whether so many nodes lost their copy that the job may be lost: as many as its SYNC or more.
func (j *job) mayBeLost() bool { return j.lost >= j.sync }

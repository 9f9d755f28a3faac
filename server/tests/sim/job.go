package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// job is what the clients know about a job, and what the simulation knows about its copies.
type job struct {
	number     int         // counted from 1
	spec       *model.Spec // as it was added; nil until a node does that
	id         jobid.ID
	queue      string
	body       string
	atMostOnce bool
	scheduled  bool        // a run of the schedule has added it
	retry      unit.Millis // milliseconds
	added      unit.Millis // when a node ran its ADDJOB
	notBefore  unit.Millis // end of its DELAY
	expires    unit.Millis // end of its TTL
	renewedTTL unit.Millis // the end of the TTL that a KICK or NACK may have given it; 0: there was none
	repl       int         // how many nodes should have it
	sync       int         // how many nodes must have it when its ADDJOB gets a reply
	maxTries   int         // MAXTRIES; 0: unlimited

	// What clients did and were told.
	deliveries   []*delivery   // in their order
	requests     []*request    // the commands that name it
	answered     bool          // its ADDJOB returned an ID
	onAnswer     func()        // is called when it does; may be nil
	refused      bool          // its ADDJOB returned an error, so it was not added
	delivered    int           // how often clients received it
	lease        lease         // of its latest delivery
	onNext       func()        // is called when another consumer gets it; may be nil
	newBodies    []newBody     // that NACK and WORKING have given it
	nacked       unit.Millis   // when a node last ran a NACK
	forgiven     []unit.Millis // when nodes have accepted ENQUEUE or NACK FREE
	kickedAt     unit.Millis   // when one last put it back
	buries       int           // BURYs that nodes have accepted
	kicks        int           // KICKs at nodes where it was dead
	buried       unit.Millis   // when a BURY got a reply; 0: never, or a KICK came later
	buriedFrom   unit.Millis   // when that BURY was sent; a command for several jobs may change one long before its reply
	ackedFrom    unit.Millis   // the same for acked; 0 for a pop
	ackSent      bool          // an ACKJOB was sent that a node has accepted or may accept
	fastAcked    bool          // a FASTACK was sent
	orphanAck    bool          // a node without a copy has kept its acknowledgement, which is not logged there
	acked        unit.Millis   // when an ACKJOB first got a reply; 0: not yet
	unknownSince unit.Millis   // since when no node was seen to know it after its acknowledgement; 0: a node knows it
	forgottenAt  unit.Millis   // when it was certain that no node knows it any more; 0: not yet
	deleted      bool          // by DELJOB, FASTACK, QPURGE or because its producer gave up

	// Its copies and faults.
	holders      []holder    // the first one has added it
	faults       faultLog    // of messages and commands; nodes and links have their own
	agreedAt     unit.Millis // when it was last seen without a fault that is not repaired
	lateArrival  unit.Millis // when the last late message about it arrives
	lost         int         // nodes that lost their copy since it last had SYNC copies
	lostAt       unit.Millis // when a node last did; 0: never
	flushed      bool        // a FLUSHALL deleted a copy, which is not replaced
	handedOverBy *proc       // the last node that handed its copy over before it left
	droppedAt    unit.Millis // when a node last said that it has no copy
	handedOverAt unit.Millis
	checks       []jobCheck

	// UNIQUE.
	key      string      // "": it has none, or was moved
	reserved unit.Millis // until when the key stays taken at least
	keyWait  unit.Millis // how long its ADDJOB may have waited for the key; the TTL begins after that
	goneAt   unit.Millis // when it was seen that no node has it any more; 0: not yet

	// LMOVE.
	formerIDs    []jobid.ID
	formerly     []string // the queues where it was before
	firstMovedAt unit.Millis
	movedAt      unit.Millis
	movedTo      jobid.ID
	forked       bool // a node has moved it under an id that another one had moved already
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
	j.agreedAt = c.s.now
	c.jobs = append(c.jobs, j)
	return j
}

// isExpected reports whether clients still expect a job, if only as a dead one.
func (c *clients) isExpected(j *job) bool {
	dropped := c.s.dropsExpired() && c.s.now > j.lastsUntil()
	return !j.settled() && !dropped
}

// eachOpenJob calls yield for each job that clients still expect, and removes the others from openJobs.
func (c *clients) eachOpenJob(yield func(j *job)) {
	kept := c.openJobs[:0]
	for _, j := range c.openJobs {
		if c.isExpected(j) {
			kept = append(kept, j)
			yield(j)
		}
	}
	clear(c.openJobs[len(kept):])
	c.openJobs = kept
}

// named returns how an administrator names a job: by its id only.
func (j *job) named() *delivery { return &delivery{job: j, id: j.id} }

// checkDelivery checks a job that a client received: it must exist, be unchanged, and come in time. It returns nil if it does not exist.
func (c *clients) checkDelivery(w *consumer, got receivedJob) *delivery {
	s := c.s
	p := w.p
	j := c.jobWith(got.body)
	s.result.Delivered++
	d := j.deliveryOf(w, got)
	if s.violates("unexpected", j, d == nil || j.refused || j.queue != d.queue && !slices.Contains(j.formerly, d.queue)) {
		s.failAfterEvent("unexpected", j, "node %d delivers %s from %s with the body %.40q, which is not what was added: %v", p.num, got.id, got.queue, got.body, j)
	}
	if d == nil {
		return nil
	}
	d.to = w
	c.writeHistory(j, "a client of node %d receives it", p.num)
	if j.atMostOnce && s.violates("twice", j, j.delivered > 0) {
		s.failAfterEvent("twice", j, "node %d delivers %v again, although its RETRY is 0", p.num, j)
	}
	if late := s.now - d.sentAt; d.by == p && s.violates("wake", j, late > newsTime, p.faults.since(frozen|slowDisk|fullDisk, d.sentAt)) {
		s.failAfterEvent("wake", j, "node %d has chosen %v for a client, and wakes it only after %d ms", p.num, j, late)
	}
	c.checkTime(j, d)
	if j.forgottenAt != 0 {
		c.checkRevived(j, true)
	}
	if d.token != 0 && d.boot == d.by.boot {
		j.holder(d.by).last = *d
	}
	j.ackSent = j.ackSent || d.popped
	j.noteReceived(d)
	j.delivered++
	if j.delivered > 1 {
		s.result.Duplicates++
	}
	if next := j.onNext; next != nil {
		j.onNext = nil
		next()
	}
	return d
}

// jobWith returns the job with a body, or nil. A body begins with the number of its job.
func (c *clients) jobWith(body string) *job {
	text, _, _ := strings.Cut(body, "-")
	if n, _ := strconv.Atoi(text); n > 0 && n <= len(c.jobs) && c.jobs[n-1].hasHad(body) {
		return c.jobs[n-1]
	}
	return nil
}

// deliveryOf returns the delivery that a consumer has received, or nil. Several without a token may be on their way. Then it takes
// the most likely one: the latest of the consumer's own node, which replies at once, or else the earliest. j may be nil.
func (j *job) deliveryOf(w *consumer, got receivedJob) (found *delivery) {
	if j == nil {
		return nil
	}
	best := 0
	for _, d := range j.deliveries {
		same := d.popped
		if got.id != "" {
			same = !d.popped && got.id == d.id.String() && got.queue == d.queue && got.token == d.shownToken()
		}
		if !same || d.to != nil {
			continue
		}
		likely := 1
		for _, sign := range []bool{d.sentAt >= w.askedAt, !d.returned, d.by == w.p} {
			likely *= 2
			if sign {
				likely++
			}
		}
		if laterHere := likely == best && d.by == w.p; likely > best || laterHere {
			found = d
			best = likely
		}
	}
	return found
}

// lastsUntil returns the latest end of a job's TTL.
func (j *job) lastsUntil() unit.Millis { return max(j.expires, j.renewedTTL) }

// checkTime checks that a job is delivered after its DELAY and within its TTL. Nodes tell each other the time that is left,
// so a message that a fault has held back makes a job live longer. And a node may start with a clock that is wrong.
func (c *clients) checkTime(j *job, d *delivery) {
	s := c.s
	slack := unit.Millis(second + s.profile.drift*20*minute/1_000_000)
	excused := func(by unit.Millis) excuse {
		return s.faultAtHolder(j, anyFault, j.added).when(by > slack && by <= slack+longestFault+2*s.profile.clockJump)
	}
	if early := j.notBefore - d.sentAt; j.spec.Delay > 0 &&
		s.violates("early", j, early > slack, s.faultAtHolder(j, requeuing, j.added), excused(early)) {
		s.failAfterEvent("early", j, "node %d delivers %v %d ms before the end of its DELAY", d.by.num, j, early)
	}
	if late := d.sentAt - j.lastsUntil() - j.keyWait; s.violates("late", j, late > slack, excused(late)) {
		s.failAfterEvent("late", j, "node %d delivers %v %d ms after the end of its TTL", d.by.num, j, late)
	}
}

// longestFault is how long faults may hold a message back.
const longestFault = 30 * second

// checkOver checks that a node does not deliver or move a job that is acknowledged or buried. Before all holders know
// that, the job can be moved. Then it lives on, so only what clients are told after that counts.
func (c *clients) checkOver(p *proc, j *job, id jobid.ID, does string) {
	s := c.s
	split := c.s.mayOutlive(j, id)
	if j.acked > j.movedAt && s.violates("undone", j, true, s.mayMissAck(j), split) {
		s.failAfterEvent("undone", j, "node %d %s %v %d ms after it was acknowledged", p.num, does, j, s.now-j.acked)
	}
	if j.buried > j.movedAt && s.violates("dead", j, true, s.mayNotKnow(j, j.buried), s.faultAtHolder(j, erasing|kicked, j.buriedFrom), split) {
		s.failAfterEvent("dead", j, "node %d %s %v %d ms after it was buried", p.num, does, j, s.now-j.buried)
	}
}

// mayMissAck returns why a holder may not know that a job is acknowledged.
func (s *sim) mayMissAck(j *job) excuse {
	return cmp.Or(
		s.mayNotKnow(j, j.acked),
		s.faultAtHolder(j, erasing, cmp.Or(j.ackedFrom, j.acked)),
		s.faultAtHolder(j, nodeDown, j.acked).when(j.orphanAck),
	)
}

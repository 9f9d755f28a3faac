package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/disqo/disqo/server/config/rules"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// This file checks the limits of a queue: RATE, ACTIVE, those of its groups, and ORDERED. limit_clients.go has its clients.
//
// The limits must hold among the deliveries of one leader, whatever happens to other nodes. They must also hold from one leader to
// the next, unless there was a fault.

const (
	faultyQueue = "limited" // it is used while faults happen
	limitRetry  = 3 * second
	clockSlack  = 10 // milliseconds by which the clock of a node may run ahead during a lease or a window
)

// limitedQueue is what clients know about a queue with limits.
type limitedQueue struct {
	s       *sim
	name    string
	options *rules.Options
	jobs    []*limitedJob
	byID    map[jobid.ID]*limitedJob // those that were delivered
	log     []*limitedDelivery       // in their order
	fresh   map[*proc][]*limitedJob  // delivered, but not in the log yet
	ledAt   map[*proc]unit.Millis    // when a process was last seen as the leader, or without peers

	// A probe kills the leader at this time. Then only the deliveries of its last moments are exempt. 0: there was none.
	crashAt      unit.Millis
	splitAt      unit.Millis // the same for a partition under the majority rule
	misdelivered bool        // the network loses and repeats messages
	settled      bool        // workers acknowledge each job
}

type limitedJob struct {
	element
	body, group string
	addedBy     tenure      // zero if the leader has changed meanwhile
	answeredAt  unit.Millis // 0: its producer has no id
	ended       bool        // a worker has sent ACKJOB or BURY
	yields      bool        // a worker has sent NACK YIELD, so later jobs may overtake it
	yieldedAt   unit.Millis // when the latest one that has changed it was sent
	yieldedBy   tenure      // only the process, if the leader has changed meanwhile or another holder has run it
	yieldRanAt  *proc       // the node that has last run one
	commands    int         // of workers, that are not answered yet
	changedAt   unit.Millis // until then, such a command may have ended its lease
}

// tenure is the time in which a process leads, or serves its own queues.
type tenure struct {
	p     *proc
	boot  int
	epoch uint64
}

func (p *proc) tenure() tenure { return tenure{p, p.boot, p.node.Leader.Epoch()} }

type limitedDelivery struct {
	job       *limitedJob
	at        unit.Millis
	by        tenure
	received  bool
	withdrawn bool // its node has deleted the job, because the ADDJOB has failed
}

func (s *sim) newLimitedQueue(name, settings string) *limitedQueue {
	options, _ := rules.Parse(strings.Fields(settings)) // they are valid
	return &limitedQueue{
		s: s, name: name, options: options, byID: map[jobid.ID]*limitedJob{}, fresh: map[*proc][]*limitedJob{}, ledAt: map[*proc]unit.Millis{},
	}
}

// watchLimits draws the settings of a queue, and checks its deliveries until it is finished.
func (s *sim) watchLimits(name string, arg uint64) *limitedQueue {
	kinds := []string{
		"ORDERED", "ORDERED ACTIVE 2", "ACTIVE 2", "ACTIVE 3 GROUPACTIVE 2", "RATE 4 1", "RATE 8 2 BURST 3 GROUPACTIVE 1", "GROUPRATE 3 2",
		"ORDERED GROUPRATE 2 1 RATE 5 1", "FAIR ACTIVE 2 BREAKER 3 1",
	}
	s.clients.limited = s.newLimitedQueue(name, kinds[arg%uint64(len(kinds))])
	return s.clients.limited
}

func (q *limitedQueue) String() string {
	return q.name + " (" + strings.Join(q.options.Words(), " ") + ")"
}

// jobOf returns the job with a body.
func (q *limitedQueue) jobOf(body string) *limitedJob {
	var number int
	_, _ = fmt.Sscanf(body, q.name+"-%d", &number) // add has written it
	return q.jobs[number]
}

// watch is called after each event of a process. It checks that the deliveries which the event has begun keep the queue's RATE
// ("rate"), its GROUPRATE ("group rate") and the order of their groups.
func (q *limitedQueue) watch(p *proc) {
	if p.node.Leader.Leads() || p.node.Peers.Standalone() {
		q.ledAt[p] = q.s.now
	}
	fresh := q.fresh[p]
	delete(q.fresh, p)
	for _, j := range fresh {
		d := &limitedDelivery{job: j, at: q.s.now, by: p.tenure()}
		q.s.writeAll("node %d delivers %s of group %s", p.num, j.body, j.group)
		q.noteWithdrawn(d.by)
		q.log = append(q.log, d)
		q.checkRate("rate", d, q.options.Rate, q.options.Burst, false)
		q.checkRate("group rate", d, q.options.Groups.Rate, 0, true)
		q.checkOrder(d)
	}
}

// noteWithdrawn is called when a leader begins a delivery. It notes which of its earlier leases have ended with a failed ADDJOB.
//
// A new leader may deliver its copy of a job while the node that took the ADDJOB is cut off. That node withdraws the job, and the
// deletion arrives when it returns. Like any deletion, it ends the job and its lease, although the worker does not know yet.
func (q *limitedQueue) noteWithdrawn(by tenure) {
	for _, o := range slices.Backward(q.log) {
		if o.at < q.s.now-limitRetry {
			break
		}
		if o.by == by && o.job.answeredAt == 0 && !q.livesAt(by.p, o.job) {
			o.withdrawn = true
		}
	}
}

// livesAt reports whether a node has a job that is neither acknowledged nor deleted.
func (q *limitedQueue) livesAt(p *proc, j *limitedJob) (lives bool) {
	q.eachJob(func(at *proc, v *model.Job) {
		if at == p && string(v.Body) == j.body {
			lives = true
		}
	})
	return lives
}

// mayExceed returns why a delivery need not respect what has happened at a time, in some tenure.
func (q *limitedQueue) mayExceed(d *limitedDelivery, at unit.Millis, by tenure) excuse {
	const lastMoments excuse = "last deliveries of a crashed leader"
	s := q.s
	p := d.by.p
	switch {
	case q.crashAt != 0:
		return lastMoments.when(by != d.by && at <= q.crashAt && at > q.crashAt-newsTime)
	case q.splitAt != 0:
		repeats := func(o *limitedDelivery) bool {
			return o.job == d.job && o.by != d.by && mayRepeat(o.at, q.splitAt) != ""
		}
		return cmp.Or(mayRepeat(at, q.splitAt).when(by != d.by), firstSeconds.when(slices.ContainsFunc(q.log, repeats)))
	case q.name != faultyQueue:
		return ""
	case by == d.by:
		return p.faults.since(dataLoss, at)
	}
	return cmp.Or(faultNames[misdelivery.index()].when(q.misdelivered), s.faultAmong(q.leadersSince(at, by.p, p), anyFault, at))
}

// leadersSince returns the nodes that have led since a time, together with some others, of which any may be nil.
func (q *limitedQueue) leadersSince(at unit.Millis, others ...*proc) []*proc {
	return slices.DeleteFunc(slices.Clone(q.s.procs), func(p *proc) bool {
		return !slices.Contains(others, p) && q.ledAt[p] < at
	})
}

// checkRate checks that no window that ends with a delivery has too many.
func (q *limitedQueue) checkRate(check string, d *limitedDelivery, rate model.Rate, burst uint32, ofGroup bool) {
	if rate.Count == 0 {
		return
	}
	count := uint32(0)
	why := excuse("")
	for _, o := range slices.Backward(q.log) {
		if o.at <= d.at-unit.Millis(rate.Seconds)*second+clockSlack {
			break
		}
		if !ofGroup || o.job.group == d.job.group {
			count++
			if q.crashAt == 0 { // a new leader needs no news to keep a rate
				why = cmp.Or(why, q.mayExceed(d, o.at, o.by))
			}
		}
	}
	if q.s.violates(check, nil, count > rate.Count+burst, why) {
		q.s.failAfterEvent(check, nil, "%v: with %s at node %d, %d deliveries have begun in %d s", q, d.job.body, d.by.p.num, count, rate.Seconds)
	}
}

// checkOrder checks that the jobs of a group that were added before a delivered one, or before it yielded, have ended.
func (q *limitedQueue) checkOrder(d *limitedDelivery) {
	if !q.options.Ordered() {
		return
	}
	for _, j := range q.jobs {
		if j.group != d.job.group || j.answeredAt == 0 || j.answeredAt >= max(d.job.pushedAt, d.job.yieldedAt) || j.ended || j.yields {
			continue
		}
		why := excuse("")
		if q.crashAt == 0 {
			why = cmp.Or(q.mayExceed(d, j.pushedAt, j.addedBy), q.mayExceed(d, j.pushedAt, d.job.addedBy))
		}
		if j.answeredAt >= d.job.pushedAt { // only the yield has put them in this order
			why = cmp.Or(why, q.mayExceed(d, d.job.yieldedAt, d.job.yieldedBy))
		}
		if q.s.violates("in order", nil, true, why) {
			q.s.failAfterEvent("in order", nil, "%v: node %d delivers %s before %s has ended; %s", q, d.by.p.num, d.job.body, j.body, q.describe(j))
		}
		return
	}
	q.s.violates("in order", nil, false)
}

// receive is called when a worker has got a job. It checks that not too many others have one, of the queue ("active") or
// of the job's group ("group active").
func (q *limitedQueue) receive(j *limitedJob) *limitedDelivery {
	at := len(q.log) - 1
	for at >= 0 && (q.log[at].job != j || q.log[at].received) {
		at--
	}
	if at < 0 {
		q.s.failAfterEvent("active", nil, "%v: a worker gets %s, which no node has delivered", q, j.body)
		return &limitedDelivery{job: j}
	}
	d := q.log[at]
	o := q.options
	d.received = true
	if q.isHeld(d) {
		q.checkActive("active", d, o.Active, false)
		if o.Ordered() {
			q.checkActive("group active", d, 1, true)
		}
		q.checkActive("group active", d, o.Groups.Active, true)
	}
	return d
}

// isHeld reports whether a worker certainly has the lease of a delivery. The acknowledgement of an earlier delivery ends
// the lease whenever it arrives, for example after a partition.
func (q *limitedQueue) isHeld(d *limitedDelivery) bool {
	return d.received && !d.withdrawn && !d.job.ended && q.s.now < d.at+limitRetry-clockSlack && d.job.commands == 0 && d.job.changedAt < d.at
}

func (q *limitedQueue) checkActive(check string, d *limitedDelivery, limit uint32, ofGroup bool) {
	if limit == 0 {
		return
	}
	var held []string
	var why excuse
	for _, o := range slices.Backward(q.log) {
		if o.at < q.s.now-limitRetry {
			break
		}
		if q.isHeld(o) && (!ofGroup || o.job.group == d.job.group) {
			held = append(held, fmt.Sprintf("%s from node %d since %d ms", o.job.body, o.by.p.num, q.s.now-o.at))
			why = cmp.Or(why, q.mayExceed(d, o.at, o.by), q.mayExceed(o, d.at, d.by))
		}
	}
	if q.s.violates(check, nil, len(held) > int(limit), why) {
		q.s.failAfterEvent(check, nil, "%v: workers have %q; %s", q, held, q.s.describeLeaders())
	}
}

// describe returns what the nodes know about a job, or with nil about all unfinished ones.
func (q *limitedQueue) describe(j *limitedJob) (text string) {
	for _, p := range q.s.procs {
		p.node.Shards.ScanJobs(0, -1, nil, func(v *model.Job) bool {
			if p.alive && v.Queue == q.name && v.State != model.Acked && (j == nil || string(v.Body) == j.body) && len(text) < 2000 {
				text += fmt.Sprintf("node %d: %s %v for %d ms, holders %.8s; ", p.num, v.Body, v.State, v.NextQueue-p.clock(), p.node.Peers.Names(v.Holders))
			}
			return true
		})
	}
	return text + q.s.describeLeaders()
}

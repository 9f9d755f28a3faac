package sim

import (
	"fmt"
	"slices"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// This file checks what becomes of the jobs of a node that is killed, loses its power or is frozen. It runs when the cluster
// has recovered, so that this is the only fault, and it has no exemptions.

const (
	ownerlessQueue = "stranded"
	takeoverTime   = 3 * second // until the jobs are in other queues, once their node counts as gone
	ownerlessDelay = 12         // seconds; the node is still away when this DELAY ends
	awayTime       = 20 * second
)

// failover is the workload of the check. The seed draws it.
type failover struct {
	s       *sim
	victim  *proc
	others  []*proc
	waiting []jobid.ID // in their order of delivery
	leased  []jobid.ID
	delayed jobid.ID
	buried  jobid.ID
}

func (s *sim) checkTakeover() {
	if len(s.procs) < 2 {
		return
	}
	draw := func(k uint64, n int) int { return int(mix(s.o.Seed, 96, k) % uint64(n)) }
	at := draw(0, len(s.procs))
	f := &failover{s: s, victim: s.procs[at], others: slices.Delete(slices.Clone(s.procs), at, at+1)}
	loss := s.profile.loss
	s.profile.loss = 0              // a late copy would be a second fault: then the holders may disagree on who they are
	s.advance(s.now + recoveryTime) // a packet that is lost already holds up its link for a while
	copies := min(len(s.procs), 2+draw(1, 3))
	began := s.now
	f.fill(copies)
	s.profile.loss = loss
	limit := unit.Millis(nodeTimeout + takeoverTime)
	switch fault := draw(2, 3); {
	case fault == 0:
		s.faults.kill(f.victim, awayTime)
		limit = f.victim.killTime()
	case fault == 1 && (f.victim.alwaysSyncs() || !f.victim.logged): // otherwise finished jobs may come back
		s.faults.powerLoss(f.victim, awayTime)
	default:
		s.faults.freeze(f.victim, awayTime)
	}
	back := s.now + awayTime
	first := f.others[0].waitForJob(ownerlessQueue)
	s.advance(s.now + limit)
	f.checkFirst(first, copies == len(s.procs))
	f.checkPlaces(f.others, false)
	s.advance(began + ownerlessDelay*second - leaseSlack)
	f.checkPlaces(f.others, false)
	s.advance(s.now + takeoverTime)
	f.checkPlaces(f.others, true)
	f.checkCounts()
	s.advance(back)
	f.checkReturn()
	s.advance(s.now + recoveryTime)
	f.checkPlaces(s.procs, true)
	for _, id := range slices.Concat(f.waiting, f.leased, []jobid.ID{f.delayed, f.buried}) {
		f.others[0].on(f.others[0].boot, func() { f.others[0].ack(id) })
	}
	s.advance(s.now + recoveryTime)
	s.checkRemoval()
}

// fill adds a delayed job, one to bury, and others, the most urgent ones last. It lets a consumer take two of them.
func (f *failover) fill(copies int) {
	const alike = 3 // jobs of each priority
	add := fmt.Sprintf("ADDJOB %s stranded 0 TTL 120 RETRY 60 REPLICATE %d", ownerlessQueue, copies)
	adds := []string{fmt.Sprint(add, " DELAY ", ownerlessDelay), add + " PRIORITY 5"}
	for priority := 4; priority > 0; priority-- {
		adds = append(adds, slices.Repeat([]string{fmt.Sprint(add, " PRIORITY ", priority)}, alike)...)
	}
	ids := f.victim.addJobs(adds...)
	f.delayed = ids[0]
	f.buried = ids[1]
	for urgent := range slices.Chunk(ids[2:], alike) {
		f.waiting = slices.Concat(urgent, f.waiting)
	}
	f.s.advance(f.s.now + second)
	f.victim.askAndWait("BURY " + f.buried.String())
	f.leased = f.fetch(f.victim, 2)
	f.waiting = f.waiting[2:]
	f.s.advance(f.s.now + newsTime)
}

// fetch takes jobs from the queue of one node.
func (f *failover) fetch(p *proc, count int) []jobid.ID {
	return idsIn(p.askAndWait(fmt.Sprintf("GETJOB NOHANG LOCAL COUNT %d FROM %s", count, ownerlessQueue))[0])
}

// checkFirst checks that the consumer has got a waiting job: the first one, if the same nodes hold all.
func (f *failover) checkFirst(w *probeWaiter, sameHolders bool) {
	if f.s.violates("lease survives", nil, slices.Contains(f.leased, w.id)) {
		f.s.fail("lease survives", nil, "a consumer gets %v, which a consumer of node %d has", w.id, f.victim.num)
	}
	at := slices.Index(f.waiting, w.id)
	if f.s.violates("takeover", nil, at < 0 || sameHolders && at > 0) {
		f.s.fail("takeover", nil, "a consumer has waited for the jobs of node %d, and got the one at place %d", f.victim.num, at)
	}
	f.leased = append(f.leased, w.id)
	f.waiting = slices.DeleteFunc(f.waiting, func(id jobid.ID) bool { return id == w.id })
}

// checkPlaces checks that each waiting job is in the queue of one of these nodes, and that the others are in none.
func (f *failover) checkPlaces(procs []*proc, delayIsOver bool) {
	expect := func(check string, id jobid.ID, queued bool) {
		var at []int
		for _, p := range procs {
			p.node.Shards.Get(&id, func(j *model.Job) {
				if j.State == model.Queued {
					at = append(at, p.num)
				}
			})
		}
		if f.s.violates(check, nil, len(at) > 1 || queued != (len(at) == 1)) {
			f.s.fail(check, nil, "%v of node %d is in the queues of the nodes %v; it should be in one: %t", id, f.victim.num, at, queued)
		}
	}
	for _, id := range f.waiting {
		expect("takeover", id, true)
	}
	for _, id := range f.leased {
		expect("lease survives", id, false)
	}
	expect("takeover", f.delayed, delayIsOver)
	expect("stays dead", f.buried, false)
}

// checkCounts checks that the nodes that stay count each job once.
func (f *failover) checkCounts() {
	var queued, leased int
	for _, p := range f.others {
		p.node.Shards.ScanQueues(0, -1, model.AllQueues, func(st model.QueueStat) bool {
			if st.Name == ownerlessQueue {
				queued = queued + st.Len + int(st.Inherited.Queued) + int(st.Inherited.Delayed)
				leased = leased + st.Leased + int(st.Inherited.Leased)
			}
			return true
		})
	}
	got := fmt.Sprint(queued, " queued, ", leased)
	want := fmt.Sprint(len(f.waiting)+1, " queued, ", len(f.leased))
	if f.s.violates("takeover", nil, got != want) {
		f.s.fail("takeover", nil, "without node %d, the nodes count %s leased, and not %s", f.victim.num, got, want)
	}
}

// checkReturn checks that the node has no job for a consumer at the moment when it is back.
func (f *failover) checkReturn() {
	got := f.fetch(f.victim, 1)
	if f.s.violates("returned node", nil, len(got) > 0) {
		f.s.fail("returned node", nil, "node %d is back, and delivers %v, which another node has taken over", f.victim.num, got)
	}
}

package sim

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/schedule"
	"github.com/disqo/disqo/store"
)

// Probes check the promises that need a queue for themselves. They run when the cluster has recovered and is empty.

const probeQueue = "probe"

func (s *sim) runProbes() {
	p := s.procs[mix(s.o.Seed, 90)%uint64(len(s.procs))]
	p.on(p.boot, func() { s.probeOrder(p) })
	p.on(p.boot, func() { s.probeTransaction(p) })
	if len(s.procs) > 1 {
		s.probeLongWait(p)
	}
	if chance(20, s.o.Seed, 91) {
		s.probeSchedules(p)
	}
	if len(s.procs) > 1 && p.logged && chance(50, s.o.Seed, 98) {
		s.probeLatePurge(p)
	}
	if len(s.procs) > 1 && chance(30, s.o.Seed, 95) {
		s.probeScaleDown(p)
		s.probeKeptKeys(p)
	}
}

func probeSpec(body string) *store.Spec {
	return &store.Spec{Queue: []byte(probeQueue), Body: []byte(body), TTL: 30, Retry: 60, Repl: 1}
}

// probeOrder checks that a node delivers by priority, and then by age.
func (s *sim) probeOrder(p *proc) {
	var want, got []string
	for i := range uint64(8) {
		priority := store.DefaultPriority - 1 + mix(s.o.Seed, i, 92)%3
		spec := probeSpec(fmt.Sprint("priority ", priority, ", job ", i))
		spec.Attributes = &store.Attributes{Priority: uint32(priority)}
		_, _, _ = p.node.Add(spec, false, &node.LogPos{})
		want = append(want, string(spec.Body))
	}
	slices.Sort(want)
	_, _ = p.node.Fetch([][]byte{[]byte(probeQueue)}, node.Taking{}, len(want), &node.LogPos{}, func(j *store.Job) bool {
		got = append(got, string(j.Body))
		return true
	})
	if s.violates("order", nil, !slices.Equal(got, want)) {
		s.fail("order", nil, "node %d delivers %q", p.num, got)
	}
}

// probeWaiter is a consumer that notes what it gets.
type probeWaiter struct {
	claimed bool
	got     string
	id      store.ID
}

func (w *probeWaiter) Deliver(j *store.Job) { w.got, w.id = string(j.Body), j.ID }
func (*probeWaiter) Await(node.LogPos)      {}
func (*probeWaiter) Wake()                  {}

func (w *probeWaiter) Claim() (won bool) {
	won, w.claimed = !w.claimed, true
	return won
}

// probeTransaction checks that a waiting consumer sees only the result of a transaction: one element is pushed and removed,
// and another one stays.
func (s *sim) probeTransaction(p *proc) {
	queue, w := []byte(probeQueue), &probeWaiter{}
	ticket, err := p.node.Block([][]byte{queue}, node.Taking{}, w)
	hold := p.node.NewHold()
	hold.Include(queue)
	n, refused := hold.Begin(true, node.Growth{})
	if err = cmp.Or(err, refused); err != nil {
		s.fail("transaction", nil, "node %d refuses a transaction: %v", p.num, err)
	}
	push := &node.Push{Spec: *probeSpec(""), Bodies: [][]byte{[]byte("removed"), []byte("stays")}}
	push.Side = store.Right
	_, _, _ = n.Push(push, &node.LogPos{})
	_, _ = n.RemoveEqual(queue, []byte("removed"), store.Left, 1)
	hold.End(&node.LogPos{})
	p.node.Unblock(ticket)
	p.ack(w.id)
	if s.violates("transaction", nil, w.got != "stays") {
		s.fail("transaction", nil, "a consumer that waits at node %d gets %q", p.num, w.got)
	}
}

// probeRun returns the job of a schedule of probeSchedules, and notes the schedule when the job is added.
func (c *clients) probeRun(name []byte) *store.Spec {
	spec := probeSpec("scheduled")
	spec.Adder = runCounter{c, string(name)}
	return spec
}

type runCounter struct {
	c    *clients
	name string
}

// Added implements store.Adder.
func (r runCounter) Added(err error) {
	if err == nil {
		r.c.probeRuns[r.name]++
	}
}

// probeSchedules checks that many schedules that are due together all run. Then all nodes stand still for some of their
// times, and one job stands for all of these.
func (s *sim) probeSchedules(p *proc) {
	const count, every = 120, 5 * second
	c := &s.clients
	var names []string
	c.probeRuns = map[string]int{}
	p.on(p.boot, func() {
		for i := range count {
			names = append(names, fmt.Sprint("probe ", i))
			sc := &schedule.Schedule{Name: names[i], When: fmt.Sprintf("@every %ds", every/second), Add: [][]byte{[]byte(probeQueue), []byte(names[i])}}
			_ = p.node.SetSchedule(sc, nil, &node.LogPos{})
		}
	})
	for until := s.now + every + s.clockSkew() + 2*second*int64(len(s.procs)); len(c.probeRuns) < count && s.now < until; {
		s.advance(s.now + 100)
	}
	if s.violates("many schedules", nil, len(c.probeRuns) < count) {
		s.fail("many schedules", nil, "%d of %d schedules have run", len(c.probeRuns), count)
	}
	const missed = 10
	for _, p := range s.procs {
		s.faults.freeze(p, missed*every)
	}
	clear(c.probeRuns)
	s.advance(s.now + missed*every + every)
	// Besides that job, a run may have been in flight, and the next time may have come by the clock that is furthest ahead.
	most := 3 + int(s.clockSkew()/every)
	for _, name := range names {
		if runs := c.probeRuns[name]; s.violates("burst", nil, runs > most) {
			s.fail("burst", nil, "%q adds %d jobs after a stall", name, runs)
		}
	}
	s.advance(s.now + settleTime)
	c.unschedule(names...)
}

package torture

import (
	"math/rand/v2"
	"strconv"
	"time"
)

// shelfShare says that one of so many jobs waits until the end. It is odd, so that some have two copies and some have three.
const shelfShare = 101

// temper is how the clients of a cluster behave during one kind of fault.
type temper struct {
	behavior
	add    time.Duration // timeout of an ADDJOB for its copies
	copies int           // the fewest copies of a job; the most is three
	shelf  bool          // some jobs wait in longLivedQueue until the end
}

// During faults, clients are hasty: they soon give up a node. If clients must not notice a fault, they are patient, so
// that the test measures how long a reply takes. If nodes are replaced, jobs live longer than most nodes. Their RETRY
// is not too short, because the holders of a queued job talk about it each time.
var (
	hasty   = temper{retry: time.Second, timeout: 500 * time.Millisecond, add: 400 * time.Millisecond, copies: 3}
	patient = temper{retry: 5 * time.Second, timeout: 5 * time.Second, careful: true, work: 2 * time.Second, add: 4 * time.Second, copies: 1}
	lasting = temper{retry: 5 * time.Second, timeout: 500 * time.Millisecond, add: 400 * time.Millisecond, copies: 2, shelf: true}
)

// temperFor returns how clients behave during this kind of fault.
func temperFor(fault string) temper {
	switch {
	case unnoticed(fault):
		return patient
	case fault == replacing:
		return lasting
	}
	return hasty
}

// newLoad returns the clients of Cluster. Producers add one job at a time, at the rate of the options.
func (t *clusterTorture) newLoad() *load {
	m := temperFor(t.run.Name)
	b := m.behavior
	b.job = m.nextJob
	b.pipeline = 1
	b.pace = max(time.Duration(t.o.Producers)*time.Second/time.Duration(t.o.Rate), time.Microsecond)
	b.backlog = clusterBacklog
	b.queue = clusterQueue
	b.count = 8
	b.movesOn = true
	return newLoad(t.check, b, brokers{count: len(t.nodes.all), dial: t.nodes.dial}, t.o.Seed, t.o.Producers, t.o.Consumers)
}

// nextJob chooses the next job of Cluster.
func (m temper) nextJob(check *Checker, _ *rand.Rand) newJob {
	job := newJob{number: check.Send(false), queue: clusterQueue}
	if m.shelf && job.number%shelfShare == 0 {
		job.queue = longLivedQueue
	}
	copies := m.copies + int(job.number)%(4-m.copies)
	job.options = []string{strconv.FormatInt(m.add.Milliseconds(), 10), "REPLICATE", strconv.Itoa(copies), "RETRY", strconv.FormatInt(int64(m.retry/time.Second), 10)}
	return job
}

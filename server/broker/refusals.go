package broker

import (
	"cmp"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/disqo/disqo/server/broker/audit"
	"github.com/disqo/disqo/server/node/admission"
)

// A node at its limit accepts one job for each that a worker finishes, so admission changes its answer many times a second.
// Operators need one steady state, "refuses new jobs". It begins at once, and ends only after a time without refusals.
const (
	calmWithRoom  = 2 * time.Second
	calmNearLimit = 30 * time.Second // while memory is above nearPercent of the point where refusals begin
	calmOfDisk    = 10 * time.Second // nothing says how much space has become free
	nearPercent   = 90

	largestLogged = 3 // queues
)

const (
	memoryAdvice = "start workers for the largest queues, delete jobs, or raise maxmemory; see docs/operate/memory.md"
	refusalBegan = "this node refuses new jobs: "
)

// refusalCauses has the causes, the most serious first. Nodes fill up at nearly the same time and in any order, so the
// causes that differ only in which node is full have one severity.
var refusalCauses = [...]struct {
	cause    admission.Cause
	severity int
	text     string
}{
	{admission.Disk, 3, "the disk of the append-only file is full: no job is added until there is space; free some, or let workers finish jobs"},
	{admission.Memory, 2, "its memory is full; " + memoryAdvice},
	{admission.Peers, 2, "too few other nodes have room for the copies; " + memoryAdvice},
	{admission.Leader, 2, "the leader has no memory for lists, sorted sets, tubes and ORDERED queues; " + memoryAdvice},
	{admission.LargeQueues, 1, "memory is nearly full, so only small queues may grow; " + memoryAdvice},
}

// refusalSample is what admission says at one moment.
type refusalSample struct {
	cause           admission.Cause
	counts          [len(refusalCauses)]uint64 // refusals since the start
	near, peersNear bool                       // see nearPercent
}

// refusals has the steady state. Its arrays are in the order of refusalCauses.
type refusals struct {
	mu     sync.Mutex
	seen   [len(refusalCauses)]time.Time // when a cause last applied; zero once it has ended
	counts [len(refusalCauses)]uint64    // at the last sample
	period refusalPeriod                 // zero while jobs are accepted

	beforeReset map[admission.Cause]uint64 // the counts at the last CONFIG RESETSTAT
}

// refusalPeriod lasts from the start of the state to its end.
type refusalPeriod struct {
	began    time.Time
	refused  uint64
	cause    admission.Cause // the first of the highest severity
	severity int
}

// observe takes a sample. It returns the text of a cause if the state has begun or become more serious, and the period if it has ended.
func (r *refusals) observe(now time.Time, s refusalSample) (warning string, ended *refusalPeriod) {
	r.mu.Lock()
	defer r.mu.Unlock()
	lasts := false
	for i, c := range refusalCauses {
		refused := s.counts[i] - r.counts[i]
		calm := s.calmTime(c.cause)
		atLimit := refused > 0 && calm > calmWithRoom // a node with room refuses only what is too large for it
		switch {
		case s.cause == c.cause, atLimit:
			r.seen[i] = now
		case now.Sub(r.seen[i]) >= calm:
			r.seen[i] = time.Time{}
			continue
		}
		lasts = true
		r.period.began = cmp.Or(r.period.began, now)
		r.period.refused += refused
		if c.severity > r.period.severity {
			r.period.cause = c.cause
			r.period.severity = c.severity
			warning = c.text
		}
	}
	r.counts = s.counts
	if !lasts && r.period.severity > 0 {
		period := r.period
		ended = &period
		r.period = refusalPeriod{}
	}
	return warning, ended
}

// calmTime returns for how long a cause must be absent before it ends.
func (s *refusalSample) calmTime(cause admission.Cause) time.Duration {
	near := s.near
	switch cause {
	case admission.Disk:
		return calmOfDisk
	case admission.Peers, admission.Leader:
		near = s.peersNear
	}
	if near {
		return calmNearLimit
	}
	return calmWithRoom
}

// worst returns the most serious among the present cause and those that have not ended yet.
func (r *refusals) worst(present admission.Cause) admission.Cause {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, c := range refusalCauses {
		if c.cause == present || !r.seen[i].IsZero() {
			return c.cause
		}
	}
	return admission.None
}

// Refusal returns the state "refuses new jobs" for INFO, the metrics and the dashboard. It decides about no job.
func (b *Broker) Refusal() admission.State {
	state := b.Node.Admission.State()
	state.Cause = b.refusals.worst(state.Cause)
	return state
}

// RecentRefusals returns how many changes were refused for a cause since ResetRefusals.
func (b *Broker) RecentRefusals(cause admission.Cause) uint64 {
	b.refusals.mu.Lock()
	defer b.refusals.mu.Unlock()
	return b.Node.Admission.Refusals(cause) - b.refusals.beforeReset[cause]
}

// ResetRefusals is a part of CONFIG RESETSTAT. The counters of the metrics never decrease.
func (b *Broker) ResetRefusals() {
	b.refusals.mu.Lock()
	defer b.refusals.mu.Unlock()
	b.refusals.beforeReset = map[admission.Cause]uint64{}
	for _, cause := range admission.Causes {
		b.refusals.beforeReset[cause] = b.Node.Admission.Refusals(cause)
	}
}

// watchRefusals updates the state, and logs its start and its end.
func (b *Broker) watchRefusals(now time.Time) {
	if b.Loading() {
		return
	}
	state := b.Node.Admission.State()
	s := refusalSample{cause: state.Cause, near: isNear(state.Used, state.Limit), peersNear: b.isAnyPeerNearLimit()}
	for i, c := range refusalCauses {
		s.counts[i] = b.Node.Admission.Refusals(c.cause)
	}
	warning, ended := b.refusals.observe(now, s)
	switch cause := b.refusals.worst(state.Cause); {
	case ended != nil:
		room := "there is memory for them"
		if ended.cause == admission.Disk {
			room = "the disk of the append-only file has space again"
		}
		b.Log.Info("this node accepts new jobs again: "+room, "after", now.Sub(ended.began).Round(time.Second), "refusals", ended.refused)
	case warning == "":
	case cause == admission.Disk:
		b.Log.Error(refusalBegan+warning, "cause", cause.String(), "error", b.Node.AOF.Info().Full)
	default:
		if advice := b.Node.Admission.AdviceOnAcks(cause); advice != "" {
			warning += ". " + advice
		}
		b.Log.Warn(refusalBegan+warning, "cause", cause.String(), "used", state.Used, "limit", state.Limit, "largest", b.largestQueues())
	}
}

func isNear(used, limit int64) bool { return limit > 0 && used > limit/100*nearPercent }

func (b *Broker) isAnyPeerNearLimit() bool {
	for peer := range b.Node.Peers.View().Reachable.Each {
		if link := b.Node.Peers.Link(peer); isNear(link.MemoryUsed, b.Node.Admission.LimitFor(link.MemoryMax)) {
			return true
		}
	}
	return false
}

// largestQueues names the queues that take the most memory at this node. It looks at every queue.
func (b *Broker) largestQueues() string {
	largest := b.Node.Shards.LargestQueues(largestLogged, nil)
	names := make([]string, len(largest))
	for i, q := range largest {
		names[i] = fmt.Sprintf("%s (%d bytes)", audit.Word([]byte(q.Name)), q.Jobs)
	}
	return strings.Join(names, ", ")
}

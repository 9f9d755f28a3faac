package store

import (
	"errors"
	"maps"
	"slices"

	"github.com/disqo/disqo/store/jobid"
)

// Errors of Add, and of the methods that name a queue.
var (
	ErrPaused        = errors.New("store: queue is paused in input")
	ErrMaxLen        = errors.New("store: queue is longer than MAXLEN")
	ErrTooManyQueues = errors.New("store: too many queues")
	ErrFull          = errors.New("store: shard cannot address more jobs")
)

// Errors of commands that would add to a table that is full. Their texts are for clients.
var (
	ErrNoMemory    = errors.New("the node uses more memory than maxmemory allows; INFO memory says for what")
	ErrTooManyAcks = errors.New("this node does not know the job, and keeps too many acknowledgements for nodes that do not answer " +
		"(100,000, or fewer above maxmemory); try again, or send ACKJOB to the node that delivered the job")
	ErrTooManySettings = errors.New("the node remembers PAUSE bcast and QPURGE bcast for too many queues, each for seven days; " +
		"send the command to each node, without bcast")
)

// Errors of Working.
var (
	ErrNoJob   = errors.New("store: job is not known")
	ErrTooLate = errors.New("store: half of the job's TTL has elapsed, without its delay")
)

// Quota is a limit that the shards of a node share. Its methods are called under the lock of a shard.
type Quota interface {
	Take() bool // reports whether one more is allowed
	Give()      // gives one back
}

// Limits bound a shard.
type Limits struct {
	Queues     Quota     // names of queues; nil: no limit
	OrphanAcks Quota     // acknowledgements of unknown jobs; nil: no limit
	Nodes      NodeIndex // numbers the nodes; nil: there is only this one
	Seed       uint64    // of random choices

	Backlogged func(node uint16) bool // so much waits for the link to a node that no job should follow now; nil: never
	Links      Links                  // nil: no link is ever busy

	DefaultCopies func() int // of a job whose producer names no number; nil: it never grows
}

// Effects is what the caller of a change must do. Before it releases the shard, it appends the journal to the log and
// takes the messages. After that, it wakes the waiters and tells the adders. The caller owns the Effects and may reuse
// them.
type Effects struct {
	Journal Journal
	Outbox  Outbox
	Wakes   []Waiter // waiters whose wait has ended
	Added   []Added
	Moved   []Moved // jobs that were moved: call TellMoved, without holding the shard
	Claimed []Claimed
	Ended   []Ended // jobs that have died, or whose end somebody waits for

	// The caller sets Replacement for a change that belongs to one. Safe has those whose additions have become safe: call
	// their Settle, without holding the shard.
	Replacement *Replacement
	Safe        []*Replacement

	Scheduled []string // schedules that have changed
	Ruled     []string // entries with rules that have changed
	Expired   []Expired
	Movers    []*Ticket // waiters whose turn has come to move a job: call ServeMover, without holding the shard

	// The caller sets Postpone for a change that is only a step of an atomic command. Then no waiting consumer and no other
	// node gets a job. Unserved lists the queues instead: call Serve for each after the last step.
	Postpone bool
	Unserved []string
}

// Shard has the jobs of the queues whose hash belongs to it, and everything that can be done to them. Its methods that
// change something take the time in milliseconds. Only one goroutine at a time may use a Shard.
type Shard struct{ protocol }

// NewShard returns an empty shard. Its time starts at now, in milliseconds.
func NewShard(now int64, limits Limits) *Shard {
	s := &Shard{}
	s.limits, s.seed, s.since, s.view, s.demand = limits, limits.Seed, 1, &View{}, map[string][]need{}
	s.init(now)
	return s
}

// SetView says what is known of the other nodes from now on.
func (s *Shard) SetView(v *View) {
	if s.view = v; s.expiries.held != nil && !v.Gathering {
		s.expiries.resumeAll()
	}
	if s.expired.jobs != nil && !v.Role.decides() {
		s.forgetAllExpired()
	}
}

// Jobs returns the number of jobs that the shard knows, in whatever state, with acknowledgements of unknown jobs.
func (s *Shard) Jobs() int { return s.slots.live + len(s.orphanAcks) }

// Next returns when Tick has something to do at the earliest, in milliseconds. ok is false if it never has.
func (s *Shard) Next() (at int64, ok bool) {
	if at, ok = s.wheel.next(); !ok {
		at = maxTime
	}
	if len(s.orphanAcks) > 0 {
		at = min(at, s.orphanNext)
	}
	if s.expiries.next != 0 && s.view.Role.decides() {
		at = min(at, s.expiries.next)
	}
	if s.finished != nil {
		at = min(at, s.nextFinished().until)
	}
	if s.gates.inUse || s.gates.rebuilding {
		at = min(at, s.nextAtGates())
	}
	if s.news.at != 0 {
		at = min(at, s.news.at)
	}
	if at = min(at, s.claims.next); s.keys.over.Len() > 0 {
		first, _ := s.keys.over.Min()
		at = min(at, first.until)
	}
	return at, at < maxTime
}

// Flush drops every job and queue of the shard, whose queues have the hashes low to high. Waiting consumers get no job.
func (s *Shard) Flush(now int64, low, high uint16, fx *Effects) {
	for _, q := range s.queues {
		if q == nil {
			continue
		}
		for q.waiters.first != nil {
			t := q.waiters.first
			s.leave(q, t)
			if t.waiter.Claim() {
				fx.Wakes = append(fx.Wakes, t.waiter)
			}
		}
		s.cancelRequest(q, fx)
		if s.limits.Queues != nil {
			s.limits.Queues.Give()
		}
	}
	for _, h := range slices.Sorted(maps.Keys(s.adders)) {
		if s.slots.get(h).state == WaitRepl { // a push succeeds, so its copies stay
			s.withdraw(h, fx)
		}
		s.notifyAdder(h, ErrRemoved, fx)
	}
	for _, id := range slices.SortedFunc(maps.Keys(s.claims.byID), jobid.Compare) {
		c := s.claims.byID[id]
		if s.account(&s.usage.Other, -c.cost()); c.spec.Adder != nil {
			fx.Added = append(fx.Added, Added{c.spec.Adder, ErrRemoved})
		}
	}
	for _, id := range slices.SortedFunc(maps.Keys(s.replacements.awaited), jobid.Compare) {
		s.noteSafe(&id, fx)
	}
	s.flushWatches(now, fx)
	for id := range s.orphanAcks {
		s.dropOrphanAck(&id)
	}
	s.init(now)
	s.logFlush(low, high, fx)
	if s.view.Known.Empty() { // the node has left its cluster
		for key := range s.demand {
			s.setDemand(key, nil)
		}
		for _, key := range s.purges.Keys() {
			s.dropPurge(key)
		}
		s.clearEntries(fx)
	}
}

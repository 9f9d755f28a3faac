package store

import (
	"cmp"
	"fmt"

	"github.com/disqo/disqo/store/wire"
)

// Rules are what QSET says about a queue. The replicated table has them as text, by pattern. Package server/rules reads
// that text, and gives all shards the same Rulebook. queue_limiter.go applies the limits, and protocol_expiry.go ONEXPIRE.

// Rules are the settings of a queue. A zero field means that there is no such setting. They never change.
type Rules struct {
	Defaults Defaults

	MaxJobs, MaxBytes int64 // in the whole cluster; bytes are those of the bodies
	GroupMaxJobs      int64
	KeepsExpired      bool   // ONEXPIRE dead
	MaxCrashes        uint16 // a job dies when it has lost its worker so often

	Rate          Rate
	Burst, Active uint32
	Groups        GroupRules
	Breaker       Rate // after Count failed deliveries in a row, the queue rests for Seconds

	// KnownSince is since when this node knows that deliveries have a rate, in milliseconds. If it has taken over the queue later,
	// its predecessor may just have delivered a job.
	KnownSince int64
	// Revision counts how often patterns had got their first limits at this node, up to these rules.
	Revision uint64
}

// Defaults apply to new jobs whose producer says nothing else. Times are in seconds.
type Defaults struct {
	TTL, Retry               uint32
	HasRetry                 bool // Retry counts, even if it is 0
	MaxTries                 uint16
	BackoffFirst, BackoffMax uint32
	Keep                     uint32
}

// Rate is a number of events in some seconds.
type Rate struct{ Count, Seconds uint32 }

// GroupRules are the limits of each group.
type GroupRules struct {
	Fair    bool // set with each of the others
	Ordered bool
	Active  uint32
	Rate    Rate
}

// HasGroups reports whether the groups of a queue are told apart. r may be nil, as in the other methods.
func (r *Rules) HasGroups() bool { return r != nil && (r.Groups.Fair || r.GroupMaxJobs > 0) }

// Limited reports whether a queue has a limiter, and so is served by the leader.
func (r *Rules) Limited() bool {
	return r != nil && (r.Rate.Count > 0 || r.Active > 0 || r.Breaker.Count > 0 || r.HasGroups())
}

// Ordered reports whether the groups of a queue keep their order.
func (r *Rules) Ordered() bool { return r != nil && r.Groups.Ordered }

// HasQuota reports whether a queue has MAXJOBS or MAXBYTES.
func (r *Rules) HasQuota() bool { return r != nil && (r.MaxJobs > 0 || r.MaxBytes > 0) }

func (r *Rules) crashLimit() uint16 {
	if r == nil {
		return 0
	}
	return r.MaxCrashes
}

// NeedsLease returns a setting that cannot work with RETRY 0, or "".
func (r *Rules) NeedsLease() string {
	switch {
	case r.Groups.Ordered:
		return "ORDERED"
	case r.Active > 0:
		return "ACTIVE"
	case r.Groups.Active > 0:
		return "GROUPACTIVE"
	case r.Breaker.Count > 0:
		return "BREAKER"
	}
	return ""
}

// Rulebook has the rules of all queues. It never changes.
type Rulebook interface {
	// For returns the rules of a queue, or nil.
	For(queue []byte) *Rules
}

// RuleError says why the rules of a queue refuse a command. Its text is for clients.
type RuleError struct {
	Text string
	Full bool // a quota is used up, so the command may succeed later
}

func (e *RuleError) Error() string { return e.Text }

func refusal(format string, a ...any) error { return &RuleError{Text: fmt.Sprintf(format, a...)} }

// ruled is the state of a queue with rules.
type ruled struct {
	*Rules
	peak int64 // the most jobs that this node has held since TakePeak
}

// ruledCost is what Used counts for it, in bytes.
const ruledCost = 16

// rules returns the rules of a queue, or nil.
func (q *queue) rules() *Rules {
	if q.ruled == nil {
		return nil
	}
	return q.ruled.Rules
}

// Scope is a set of queues: those with one of the names, and those that have one of the prefixes and match.
type Scope struct {
	Names, Prefixes []string
	Matches         func(queue string) bool
}

// SetRulebook applies a book that differs from the last one only within a scope. Jobs that are there already get to their new
// limiters in the next calls of Tick. It returns the consumers whose queues have got their first limits. While the AOF is read, it
// only keeps the book for Settle.
func (s *queueTable) SetRulebook(now int64, book Rulebook, changed Scope) (limited []Waiter) {
	if s.rulebook = book; s.loading {
		return nil
	}
	apply := func(q *queue) {
		r := book.For([]byte(q.name))
		if r.Limited() && !q.rules().Limited() {
			for t := q.waiters.first; t != nil; t = t.next {
				limited = append(limited, t.waiter)
			}
		}
		s.setRules(now, q, r)
	}
	for _, name := range changed.Names {
		if q := s.names[name]; q != nil {
			apply(q)
		}
	}
	for _, prefix := range changed.Prefixes {
		s.directory.withPrefix(prefix, "", func(q *queue) bool {
			if changed.Matches(q.name) {
				apply(q)
			}
			return true
		})
	}
	s.rebuildLimiters(rebuildBatch)
	return limited
}

// setRules gives a queue other rules, which may be nil.
func (s *queueTable) setRules(now int64, q *queue, r *Rules) {
	switch {
	case r == q.rules():
		return
	case r == nil:
		q.ruled = nil
		s.account(&s.usage.Queues, -ruledCost)
	case q.ruled == nil:
		q.ruled = &ruled{r, q.held().Jobs}
		s.account(&s.usage.Queues, ruledCost)
	default:
		q.ruled.Rules = r
	}
	s.setLimiter(now, q, r)
}

// Load is an amount of jobs, as quotas count it.
type Load struct{ Jobs, Bytes int64 }

// Plus returns the sum of two loads.
func (l Load) Plus(o Load) Load { return Load{l.Jobs + o.Jobs, l.Bytes + o.Bytes} }

// held returns the unfinished jobs of a queue that this node holds, in whatever state.
func (q *queue) held() Load { return Load{int64(int(q.refs) - q.counts.Jobs[ClassAcked]), q.bytes} }

// TakePeak returns how many jobs of a queue this node holds, and the most that it has held since the last call.
func (s *queueTable) TakePeak(name []byte) (held, peak int64) {
	q := s.lookup(name)
	if q == nil || q.ruled == nil {
		return 0, 0
	}
	held, peak = q.held().Jobs, q.ruled.peak
	q.ruled.peak = held
	return held, max(held, peak)
}

// admit returns why the rules of a queue refuse a new job, or nil. The queue must have rules.
func (s *queueTable) admit(q *queue, spec *Spec) error {
	if err := cmp.Or(q.ruled.Check(spec), q.checkPush(spec.Side)); err != nil {
		return err
	}
	if spec.FollowUp && spec.ByConsumer {
		return nil
	}
	err := s.checkQuotas(q, groupOf(spec.Attributes), Load{1, int64(len(spec.Body))}, spec.Unheld)
	if err != nil && spec.FollowUp {
		return &RuleError{Text: err.Error() + "; FOLLOWUP exceeds a quota only for a user who may run GETJOB", Full: true}
	}
	return err
}

// Check returns an error if a queue with these rules cannot serve a job.
func (r *Rules) Check(spec *Spec) error {
	switch a := spec.Attributes; {
	case spec.Retry == 0 && r.NeedsLease() != "":
		return refusal("the queue has the setting %s, which needs a lease: use RETRY above 0, or see QGET", r.NeedsLease())
	case r.Groups.Ordered && spec.Delay > 0:
		return refusal("the queue is ORDERED, so its jobs have no DELAY; use another queue for delayed jobs, or see QGET")
	case r.Groups.Ordered && a != nil && a.Priority != wire.DefaultPriority:
		return errPriorityInOrder
	}
	return nil
}

// checkQuotas returns an error if more jobs of a group exceed a quota. unheld are the jobs that only other nodes hold.
func (s *queueTable) checkQuotas(q *queue, key []byte, more, unheld Load) error {
	const advice = "; jobs count in every state, so try again when some are done, or raise it with QSET"
	var text string
	switch r, sum := q.ruled.Rules, q.held().Plus(more).Plus(unheld); {
	case r.MaxJobs > 0 && sum.Jobs > r.MaxJobs:
		text = fmt.Sprintf("the queue would exceed its quota MAXJOBS %d", r.MaxJobs)
	case r.MaxBytes > 0 && sum.Bytes > r.MaxBytes:
		text = fmt.Sprintf("the queue would exceed its quota MAXBYTES %d", r.MaxBytes)
	case r.GroupMaxJobs > 0 && q.limiter.jobsOf(key)+more.Jobs > r.GroupMaxJobs:
		text = fmt.Sprintf("the group would exceed its quota GROUPMAXJOBS %d", r.GroupMaxJobs)
	default:
		return nil
	}
	return &RuleError{Text: text + advice, Full: true}
}

// groupOf returns the key in attributes that may be nil.
func groupOf(a *wire.Attributes) []byte {
	if a == nil {
		return nil
	}
	return a.Group
}

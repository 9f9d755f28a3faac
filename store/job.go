package store

import (
	"math"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/wire"
)

// State is the word that replies and the AOF have for the state of a job. The names and their order are part of the protocol. The store
// itself uses jobState.
type State uint8

const (
	WaitRepl  State = iota // not yet on enough nodes
	Active                 // known here and not queued: delayed, delivered, or a copy for another node
	Queued                 // waits for a consumer
	Acked                  // acknowledged; kept until all holders know
	Dead                   // failed too often, or buried: not delivered until it is put back
	Finished               // ended, and kept because of KEEP. Only views have this state
	NumStates              // the number of states
)

var stateNames = [NumStates]string{"wait-repl", "active", "queued", "acked", "dead", "finished"}

// Delayed is the state of a job that waits for the end of its DELAY or back-off. Only a Filter and a Sighting tell it from Active.
const Delayed = NumStates

func (s State) String() string {
	if s == Delayed {
		return "delayed"
	}
	return stateNames[s]
}

// ParseState returns the state with that name.
func ParseState(name string) (State, bool) {
	for s, n := range stateNames {
		if n == name {
			return State(s), true
		}
	}
	return 0, false
}

// Spec describes a job to be added. The store copies Queue and Body.
type Spec struct {
	ID         jobid.ID
	Queue      []byte
	Body       []byte
	Delay      uint32           // seconds until the job is first queued
	Retry      uint32           // seconds from a delivery to the next; 0: at most once
	TTL        uint32           // seconds the job lives, more than Delay
	Repl       uint16           // the number of nodes that should hold the job
	Sync       uint16           // the number of nodes that must hold it before the producer gets its answer; up to Repl
	MaxLen     int              // refuse the job if so many are queued already; 0: no limit
	Side       Side             // for Push: the end of the list; 0 for Add
	Attributes *wire.Attributes // nil: the job has none
	Unique     []byte           // its key; empty: none. See table_keys.go
	For        uint32           // seconds for which the key stays taken at least

	Tracked     bool   // the job gets a history, and a number that no other job has; see table_histories.go
	DefaultRepl bool   // the producer has not named Repl, so it grows with the default
	firstLeader uint16 // a node that may have added the job too; Self: none. See shard_list_repeats.go

	Unheld     Load // for quotas: the jobs of the queue that only other nodes hold
	FollowUp   bool // the job continues accepted work
	ByConsumer bool // its producer may also get jobs; only then a follow-up may exceed the quotas

	External bool  // this node keeps no copy: it only looks for nodes that do
	Adder    Adder // is told when Sync nodes hold the job, if Add reports that it waits; may be nil

	place func(*slot) // gives the job its position in a list, instead of Side
}

func (spec *Spec) isMember() bool { return spec.Attributes != nil && spec.Attributes.Scored }

// kind decides what a new job is.
func (spec *Spec) kind() jobkind.Kind {
	switch {
	case spec.Side == 0:
		return jobkind.OfAddJob(spec.TTL)
	case spec.Tracked:
		return jobkind.Tube
	case spec.isMember():
		return jobkind.Member
	}
	return jobkind.Element
}

func (spec *Spec) isEndless() bool { return jobkind.Endless(int64(spec.TTL) * 1000) }

// Job is a view of a job. Its memory belongs to the store and is valid only during the call that passed it.
type Job struct {
	ID           jobid.ID
	Queue        string
	Body         []byte
	State        State
	Repl         uint16
	DefaultRepl  bool // see Spec
	Nacks        uint16
	Redeliveries uint16           // deliveries after the first, as far as known
	Delay        uint32           // seconds
	Retry        uint32           // seconds
	Created      int64            // nanoseconds since the epoch
	Expires      int64            // milliseconds since the epoch
	NextQueue    int64            // milliseconds: when the job enters its queue (again); 0: never
	DeliverySeq  uint8            // the number of its latest delivery here, modulo 16
	Token        int64            // of a delivery, if the consumer wants one; see table_tokens.go
	Attributes   *wire.Attributes // nil: the job has none
	Failure      *wire.Failure    // the last one; nil: none had a reason or was a crash
	Key          string           // only in the view of Get; "": it has none
	End          *wire.End        // of a finished job
	Holders      nodeset.Set      // nodes that may hold the job
	Confirmed    nodeset.Set      // of these: in WaitRepl those that said that they hold it, in Acked those that know of the acknowledgement
}

// Requeue returns when the job enters its queue (again), 0 for never. The holders of a queued job ask each other once
// in each retry period whether it is still queued: then it is the next time at which they do.
func (j *Job) Requeue(now int64) int64 { return nextPeriod(j.NextQueue, j.Retry, now) }

// nextPeriod returns the first time after now that is a number of retry periods after qtime.
func nextPeriod(qtime int64, retry uint32, now int64) int64 {
	if qtime == 0 || qtime > now || retry == 0 {
		return qtime
	}
	period := int64(retry) * 1000
	return qtime + ((now-qtime)/period+1)*period
}

// maxTime is later than any time of a job, in milliseconds.
const maxTime = wire.MaxTime

// Records have these values as numbers.
var _ [record.MaxState][record.MaxPause][record.MaxSide]bool = [Dead][PauseIn | PauseOut][Right]bool{}

// Class is where a job is in its life. It distinguishes more cases than State.
type Class uint8

// The classes of jobs that Counts counts.
const (
	ClassWaiting Class = iota // waits for copies on other nodes
	ClassActive               // delivered, or a copy for another node
	ClassDelayed              // waits for the end of a DELAY or back-off
	ClassQueued
	ClassAcked
	ClassDead
	numJobClasses
)

// The replicated table has a purge time for each class.
var _ [settings.NumClasses]int = [numJobClasses]int{}

// Forever is the TTL of a job that never expires, in seconds: 136 years.
const Forever = math.MaxUint32

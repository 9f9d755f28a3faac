package node

import (
	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
)

// Types of other packages that the methods of Node use. Package server needs only this import.
type (
	Job        = store.Job
	Spec       = store.Spec
	ID         = store.ID
	Set        = store.Set
	Adder      = store.Adder
	Taken      = store.Taken
	Ended      = store.Ended
	Outcome    = store.Outcome
	State      = store.State
	Attributes = store.Attributes
	Deliveries = store.Deliveries
	Refusal    = store.Refusal
	Classes    = store.Classes
	Counts     = store.Counts
	Event      = store.Event
	Pause      = store.Pause
	Side       = store.Side
	Taking     = store.Taking
	Move       = store.Move
	Copies     = store.Copies
	QueueStat  = store.QueueStat
	States     = store.States
	Filter     = store.Filter
	Sighting   = store.Sighting
	Place      = store.Place
	Rules      = store.Rules
	RuleError  = store.RuleError
	Load       = store.Load
	Expired    = store.Expired
	Shortage   = replication.Shortage
	FullError  = aof.FullError
	FS         = aof.FS
	Policy     = aof.Policy
)

// The directions in which a queue can be paused.
const (
	PauseIn  = store.PauseIn
	PauseOut = store.PauseOut
)

// IDLen is the length of a job's ID as text, in bytes.
const IDLen = jobid.TextLen

// The ends of a list.
const (
	Left  = store.Left
	Right = store.Right
)

// States of jobs that are used outside the store.
const (
	Acked     = store.Acked
	Dead      = store.Dead
	Delayed   = store.Delayed
	AllStates = store.AllStates
	Finished  = store.Finished
)

// How jobs end.
const (
	Lives = store.Lives
	Done  = store.Done
	Died  = store.Died
	Gone  = store.Gone
)

// Classes of jobs, and the events that are counted.
const (
	ClassActive  = store.ClassActive
	ClassAcked   = store.ClassAcked
	ClassDelayed = store.ClassDelayed
	ClassQueued  = store.ClassQueued
	ClassWaiting = store.ClassWaiting
	ClassDead    = store.ClassDead
	Purgeable    = store.Purgeable

	EventDelivered = store.EventDelivered
	EventReturned  = store.EventReturned
	EventAcked     = store.EventAcked
	EventNacked    = store.EventNacked
	EventExpired   = store.EventExpired
	EventRetried   = store.EventRetried
	EventDied      = store.EventDied
	EventKicked    = store.EventKicked
	EventPurged    = store.EventPurged
	EventQueued    = store.EventQueued
	EventLeft      = store.EventLeft
)

// Limits and defaults of the attributes of a job.
const (
	DefaultPriority = store.DefaultPriority
	MaxReason       = store.MaxReason
	MaxResult       = store.MaxResult
	MaxKey          = store.MaxKey
	MaxGroup        = store.MaxGroup
	Forever         = store.Forever
)

// NeverSync is the policy of a log that is synced only when it ends.
const NeverSync = aof.No

// Errors of the methods of Node. *Shortage is another one.
var (
	ErrBadID         = jobid.ErrBadID
	ErrPaused        = store.ErrPaused
	ErrMaxLen        = store.ErrMaxLen
	ErrTooManyQueues = store.ErrTooManyQueues
	ErrFull          = store.ErrFull
	ErrNoMemory      = store.ErrNoMemory
	ErrTooManyAcks   = store.ErrTooManyAcks
	ErrRefused       = store.ErrRefused
	ErrRemoved       = store.ErrRemoved
	ErrNoJob         = store.ErrNoJob
	ErrTooLate       = store.ErrTooLate
	ErrLogBusy       = aof.ErrBusy
	ErrLogClosed     = aof.ErrClosed
	ErrLogUnfinished = aof.ErrUnfinished
	ErrBackup        = aof.ErrBackup
	ErrNotEmpty      = aof.ErrNotEmpty
)

// ParseID parses the text form of a job id; see jobid.Parse.
func ParseID(text []byte) (id ID, ok bool, err error) { return jobid.Parse(text) }

// ParsePolicy returns the policy with that name: always, everysec or no.
func ParsePolicy(name string) (Policy, bool) { return aof.ParsePolicy(name) }

// ParseState returns the state with that name.
func ParseState(name string) (State, bool) { return store.ParseState(name) }

package store

import (
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
)

// Types of package [model], which describes them.
type (
	Added        = model.Added
	Adder        = model.Adder
	Claimed      = model.Claimed
	Classes      = model.Classes
	Defaults     = model.Defaults
	Effects      = model.Effects
	Ended        = model.Ended
	Expired      = model.Expired
	FetchOptions = model.FetchOptions
	GroupRules   = model.GroupRules
	Job          = model.Job
	Journal      = model.Journal
	Limits       = model.Limits
	Policy       = model.Policy
	Load         = model.Load
	Mail         = model.Mail
	Move         = model.Move
	Moved        = model.Moved
	Mover        = model.Mover
	Observer     = model.Observer
	Outbox       = model.Outbox
	Pause        = model.Pause
	Place        = model.Place
	Rate         = model.Rate
	Role         = model.Role
	RuleError    = model.RuleError
	Rulebook     = model.Rulebook
	Rules        = model.Rules
	Side         = model.Side
	Spec         = model.Spec
	State        = model.State
	States       = model.States
	View         = model.View
	Waiter       = model.Waiter
	Zones        = model.Zones
)

// Types of package [table], which describes them.
type (
	Deliveries  = table.Deliveries
	Pressure    = table.Pressure
	QueueMemory = table.QueueMemory
	Usage       = table.Usage
)

// Types of package [queues], which describes them.
type (
	Counts        = queues.Counts
	Event         = queues.Event
	Filter        = queues.Filter
	Gap           = queues.Gap
	GroupStat     = queues.GroupStat
	Histogram     = queues.Histogram
	Inventory     = queues.Inventory
	Obstacle      = queues.Obstacle
	QueueStat     = queues.QueueStat
	ReplicaStatus = queues.ReplicaStatus
	Scope         = queues.Scope
	Run           = queues.Run
	Shift         = queues.Shift
	Snapshot      = queues.Snapshot
	SortedSet     = queues.SortedSet
	Sums          = queues.Sums
	Ticket        = queues.Ticket
	Times         = queues.Times
	Urgency       = queues.Urgency
	Version       = queues.Version
)

// Types of package [protocol], which describes them.
type (
	Attempt    = protocol.Attempt
	Copies     = protocol.Copies
	KeyRound   = protocol.KeyRound
	LastCopies = protocol.LastCopies
	Member     = protocol.Member
	Purging    = protocol.Purging
	OwnPurge   = protocol.OwnPurge
	PurgeDate  = protocol.PurgeDate
	Offer      = protocol.Offer
	Scored     = protocol.Scored
	Scoring    = protocol.Scoring
	Settled    = protocol.Settled
	Shortfall  = protocol.Shortfall
	Status     = protocol.Status
	Taken      = protocol.Taken
	Trust      = protocol.Trust
)

// Constants of package [model], which describes them.
const (
	Left         = model.Left
	Right        = model.Right
	Tail         = model.Tail
	Lowest       = model.Lowest
	Highest      = model.Highest
	Forever      = model.Forever
	WaitRepl     = model.WaitRepl
	Active       = model.Active
	Queued       = model.Queued
	Acked        = model.Acked
	Dead         = model.Dead
	Finished     = model.Finished
	Delayed      = model.Delayed
	AllStates    = model.AllStates
	ClassWaiting = model.ClassWaiting
	ClassActive  = model.ClassActive
	ClassDelayed = model.ClassDelayed
	ClassQueued  = model.ClassQueued
	ClassAcked   = model.ClassAcked
	ClassDead    = model.ClassDead
	Purgeable    = model.Purgeable
	PurgeKeys    = model.PurgeKeys
	PauseIn      = model.PauseIn
	PauseOut     = model.PauseOut
	Standalone   = model.Standalone
	Undecided    = model.Undecided
	Joining      = model.Joining
	Follower     = model.Follower
	Elect        = model.Elect
	Leader       = model.Leader
)

// Constants of package [table], which describes them.
const (
	MinPutSize     = table.MinPutSize
	StateSize      = table.StateSize
	MemberCost     = table.MemberCost
	MemberSize     = table.MemberSize
	MemoryEnough   = table.MemoryEnough
	MemoryShort    = table.MemoryShort
	MemoryExceeded = table.MemoryExceeded
)

// Constants of package [queues], which describes them.
const (
	EventDelivered = queues.EventDelivered
	EventReturned  = queues.EventReturned
	EventAcked     = queues.EventAcked
	EventNacked    = queues.EventNacked
	EventExpired   = queues.EventExpired
	EventRetried   = queues.EventRetried
	EventDied      = queues.EventDied
	EventKicked    = queues.EventKicked
	EventPurged    = queues.EventPurged
	EventQueued    = queues.EventQueued
	EventLeft      = queues.EventLeft
	EventDone      = queues.EventDone
	EventFailed    = queues.EventFailed
	SectionShift   = queues.SectionShift
	ByPause        = queues.ByPause
	ByBreaker      = queues.ByBreaker
	LongName       = queues.LongName
	Buckets        = queues.Buckets
)

// Constants of package [protocol], which describes them.
const (
	MaxGiven    = protocol.MaxGiven
	MaxSchedule = protocol.MaxSchedule
	PageJobs    = protocol.PageJobs
	AnyRetry    = protocol.AnyRetry
)

// Errors of package [model], which describes them.
var (
	ErrPaused        = model.ErrPaused
	ErrMaxLen        = model.ErrMaxLen
	ErrTooManyQueues = model.ErrTooManyQueues
	ErrFull          = model.ErrFull
	ErrNumberTaken   = model.ErrNumberTaken
	ErrWrongType     = model.ErrWrongType
	ErrNotANumber    = model.ErrNotANumber
	ErrNoMemory      = model.ErrNoMemory
	ErrTooManyAcks   = model.ErrTooManyAcks
	ErrBodyGrows     = model.ErrBodyGrows
	ErrNoJob         = model.ErrNoJob
	ErrTooLate       = model.ErrTooLate
	ErrRemoved       = model.ErrRemoved
	ErrRefused       = model.ErrRefused
	ErrTooFewNodes   = model.ErrTooFewNodes
)

// Errors of package [protocol], which describes them.
var (
	ErrLinkLost = protocol.ErrLinkLost
)

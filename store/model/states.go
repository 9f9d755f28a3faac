package model

// State is the word that replies and the AOF have for the state of a job. The names and their order are part of the protocol. The store
// itself uses jobstate.State.
type State uint8

// The states that clients see.
const (
	WaitRepl  State = iota // not yet on enough nodes
	Active                 // known here and not queued: delayed, delivered, or a copy for another node
	Queued                 // waits for a consumer
	Acked                  // acknowledged; kept until all holders know
	Dead                   // failed too often, or buried: not delivered until it is put back
	Finished               // ended, and kept because of KEEP. Only views have this state
	numStates              // the number of states
)

var stateNames = [numStates]string{"wait-repl", "active", "queued", "acked", "dead", "finished"}

// Delayed is the state of a job that waits for the end of its DELAY or back-off. Only a Filter and a ReplicaStatus tell it from Active.
const Delayed = numStates

// ParseState returns the state with that name.
func ParseState(name string) (State, bool) {
	for s, n := range stateNames {
		if n == name {
			return State(s), true
		}
	}
	return 0, false
}

// String returns the word that replies use.
func (s State) String() string {
	if s == Delayed {
		return "delayed"
	}
	return stateNames[s]
}

// Of returns the set with one state.
func (s State) Of() States { return 1 << s }

// States is a set of states.
type States uint16

// Has reports whether a state is in the set.
func (set States) Has(s State) bool { return set&s.Of() != 0 }

// AllStates has every state.
const AllStates = 1<<(Delayed+1) - 1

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
	NumJobClasses
)

// Classes is a set of classes of jobs.
type Classes uint8

// Purgeable has the classes of jobs that can be purged: all but acknowledged ones.
const Purgeable Classes = 1<<ClassWaiting | 1<<ClassActive | 1<<ClassDelayed | 1<<ClassQueued | 1<<ClassDead

// PurgeKeys is what a purge has in place of acknowledged jobs: the jobs that KEEP keeps, and the keys that FOR keeps.
const PurgeKeys Classes = 1 << ClassAcked

// Of returns the set with one class.
func (c Class) Of() Classes { return 1 << c }

// Pause says in which directions a queue is paused.
type Pause uint8

// The directions of a pause.
const (
	PauseIn  Pause = 1 << iota // no job is added
	PauseOut                   // no job is delivered
)

// String returns the name that the protocol uses.
func (p Pause) String() string {
	return [...]string{"none", "in", "out", "all"}[p&(PauseIn|PauseOut)]
}

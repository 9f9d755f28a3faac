// Package jobstate names the states of a job at one node, and says which can follow which. Package table stores them.
package jobstate

import "github.com/disqo/disqo/store/model"

// State is what a job is doing, and whether it does so at this node. Replies and the AOF have the coarser model.State.
type State uint8

// The states at the owner. A job is also *due* at a time, and each comment ends with what that time means.
const (
	WaitRepl   State = iota // it waits for its copies; the end of its DELAY, or 0
	Delayed                 // it has yet to enter its queue; when it does
	Queued                  // it waits for a consumer; RETRY after it was queued
	Leased                  // a consumer has it; the end of the lease
	BackingOff              // it waits after a delivery; when it is queued again
	SetAside                // DEQUEUE or a pause keeps it from its queue; when it returns, or 0 for never
	Spent                   // it is at-most-once, and may have been delivered; 0
	Locating                // it was queued here before a start or freeze, and may have been taken over; the retry clock
	Dead                    // alike at all holders; 0
	Acked                   // alike at all holders, and kept until they all know; 0
)

// AtOwner marks the state of a copy. The rest of the value is the state at the owner, as far as this node knows.
const AtOwner State = 1 << 4

// The states of a copy. It is due when its retry clock ends: this node then queues the job unless another holder claims it.
const (
	CopyDelayed    = AtOwner | Delayed
	CopyQueued     = AtOwner | Queued
	CopyLeased     = AtOwner | Leased
	CopyBackingOff = AtOwner | BackingOff

	// An at-most-once job has a copy only while it changes its owner. That has no retry clock.
	CopyInTransit = AtOwner | SetAside
	CopySpent     = AtOwner | Spent
)

// Set has a bit for each State.
type Set uint32

// Sets of states, for State.In.
const (
	AnyCopy      Set = 1<<CopyDelayed | 1<<CopyQueued | 1<<CopyLeased | 1<<CopyBackingOff
	AnyMoved     Set = 1<<CopyInTransit | 1<<CopySpent
	AnySpent     Set = 1<<Spent | AnyMoved                              // this node must not deliver the job
	AnyBusy      Set = 1<<Leased | 1<<BackingOff                        // announced as LEASED
	AnyLease     Set = AnyBusy | 1<<Spent | (AnyBusy|1<<Spent)<<AtOwner // a consumer or a back-off of any node may have the job
	AnyStandby   Set = 1<<SetAside | 1<<Locating | AnyCopy              // the job waits for its retry clock
	AnyReturning Set = 1<<Delayed | AnyBusy | AnyStandby                // the job may enter its queue here
	AnyActive    Set = AnyReturning | AnySpent                          // replies call them Active
)

// transitions has the name of each state, and the states from which a job can enter it. A job begins in Delayed, as a copy, or
// in the state that the AOF has.
var transitions = map[State]struct {
	name string
	from Set
}{
	WaitRepl:   {"waiting for copies", 1 << Delayed},
	Delayed:    {"delayed", 1<<WaitRepl | AnyReturning},
	Queued:     {"queued", 1<<WaitRepl | AnyReturning},
	Leased:     {"leased", 1<<Queued | AnyReturning},
	BackingOff: {"backing off", AnyReturning},
	SetAside:   {"set aside", 1<<WaitRepl | 1<<Queued | 1<<Dead | AnyActive},
	Spent:      {"spent", 1<<Queued | AnyActive},
	Locating:   {"locating", 1 << SetAside},
	Dead:       {"dead", 1<<Dead | AnyReturning},
	Acked:      {"acknowledged", 1<<WaitRepl | 1<<Dead | AnyActive},

	CopyDelayed:    {"delayed at its owner", 1<<CopyQueued | 1<<Delayed},
	CopyQueued:     {"queued at its owner", 1<<Dead | AnyReturning},
	CopyLeased:     {"leased at its owner", AnyReturning},
	CopyBackingOff: {"backing off at its owner", AnyReturning},
	CopyInTransit:  {"in transit", 1<<SetAside | 1<<CopyDelayed | 1<<CopyQueued},
	CopySpent:      {"spent at its owner", 1<<CopyLeased | 1<<CopyBackingOff},
}

// String returns the name of a state for error messages.
func (st State) String() string { return transitions[st].name }

// In reports whether a state is in a set.
func (st State) In(set Set) bool { return set>>(st&31)&1 != 0 }

// CanBecome reports whether a job can go from this state to another one.
func (st State) CanBecome(next State) bool { return st.In(transitions[next].from) }

// IsOwn reports whether this node has the job, and not only a copy.
func (st State) IsOwn() bool { return st&AtOwner == 0 && st != Locating }

// Shown returns the word for a state in replies about this node, and in the AOF.
func (st State) Shown() model.State {
	switch st {
	case WaitRepl:
		return model.WaitRepl
	case Queued:
		return model.Queued
	case Acked:
		return model.Acked
	case Dead:
		return model.Dead
	}
	return model.Active
}

// InCluster returns the word for a state in replies about the whole cluster. Active means that a consumer has the job.
func (st State) InCluster() model.State {
	switch st {
	case Delayed, BackingOff, SetAside, CopyDelayed, CopyBackingOff:
		return model.Delayed
	case Locating, CopyQueued, CopyInTransit, CopySpent:
		return model.Queued
	}
	return st.Shown()
}

// Class returns the class in which this node counts a job.
func (st State) Class() model.Class {
	switch st {
	case WaitRepl:
		return model.ClassWaiting
	case Delayed, BackingOff:
		return model.ClassDelayed
	case Queued:
		return model.ClassQueued
	case Acked:
		return model.ClassAcked
	case Dead:
		return model.ClassDead
	}
	return model.ClassActive
}

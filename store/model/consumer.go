package model

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Side is an end of a list.
type Side uint8

// The ends of a list or sorted set.
const (
	Left Side = iota + 1
	Right

	// Tail is for a push. It is the end at which ADDJOB adds. Such jobs are in order of arrival across all queues of a node.
	Tail

	// The ends of a sorted set.
	Lowest
	Highest
)

// String returns the name that LMOVE has for it, "" for other values.
func (d Side) String() string {
	switch d {
	case Left:
		return "left"
	case Right:
		return "right"
	}
	return ""
}

// IsValid reports whether it is Left or Right.
func (d Side) IsValid() bool { return d == Left || d == Right }

// OfSet reports whether it is an end of a sorted set.
func (d Side) OfSet() bool { return d >= Lowest }

// Opposite returns the other end.
func (d Side) Opposite() Side { return Left + Right - d }

// FetchOptions say how a consumer takes jobs. The zero value is that of a plain GETJOB.
type FetchOptions struct {
	Side  Side // the end of the list from which it takes; 0: the end from which the consumers of the list take
	Token bool // it wants a token
	Tries bool // it wants to know how many deliveries have failed, so the job gets attributes, which count them
	Pulls bool // it gets the jobs of other nodes itself, so an empty queue does not request any
	Waits bool // it waits if none of its queues has a job

	Consumer wire.Consumer // if it is not 0, the job is tracked from now on
	Tie      *wire.Tie     // the connection with which the lease ends; nil: none. It needs Token

	// These are for consumers that wait.
	More      int         // how many jobs it takes besides the first one, if they are queued
	MoreBytes int         // it takes no further job when the bodies have this size
	Move      *Move       // instead of a delivery, its job is moved; see ServeMover
	Since     unit.Millis // when the consumer began to wait, in milliseconds; 0: now
}

// Move says which job moves, and where to.
type Move struct {
	From []byte // the queue whose next job moves
	Side Side   // from which end of the list

	To     []byte
	ToSide Side
	Nonce  uint64 // if it is not 0, the new id has it; see ID.Nonce
	NewID  func(ttl uint32, atMostOnce bool) jobid.ID
	Moved  jobid.ID // the new id, when the job has moved
	Err    error    // why ServeMover did not move it
}

// Waiter is a consumer that waits in GETJOB. It stands in the line of each queue that it named.
//
// It has one claim. Whoever ends the wait takes the claim first: a delivery, a timeout, the end of the connection, or a
// job that the consumer found itself. Only the one that gets the claim may take a job for the consumer. Claim and
// Deliver are called under the lock of a shard and must not block.
type Waiter interface {
	// Claim takes the claim, and reports whether it was free.
	Claim() bool
	// Deliver passes a job after Claim returned true. The memory of j belongs to the store and is valid during the call.
	Deliver(j *Job)
	// Wake ends the wait. The store never calls it: Effects.Wakes lists the waiters that the caller must wake, without
	// holding the lock.
	Wake()
}

// Mover is a waiting consumer that moves its job to another queue. Only the store makes one.
type Mover interface {
	// Move returns what the consumer wants to move.
	Move() *Move
}

package model

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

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
	Unique     []byte           // its key; empty: none. See table/keys.go
	For        uint32           // seconds for which the key stays taken at least
	SameLinks  bool             // if a link is lost while the key is claimed, the addition fails with ErrLinkLost

	Displaces   bool // REPLACE: the job takes the place of those that have its key; see protocol/key_displacement.go
	HasMaxDelay bool
	MaxDelay    uint32 // seconds from the creation time that it inherits until it is queued at the latest

	Tracked     bool // the job gets a history, and a number that no other job has; see table/histories.go
	DefaultRepl bool // the producer has not named Repl, so it grows with the default
	DefaultSync bool // the producer has not named Sync, so it falls if fewer nodes respond

	Unheld     Load // for quotas: the jobs of the queue that only other nodes hold
	FollowUp   bool // the job continues accepted work
	ByConsumer bool // its producer may also get jobs; only then a follow-up may exceed the quotas
	Replaces   bool // it is part of a change that was admitted by its net growth
	Reserve    bool // nodes that take no new work may hold its copies
	Scheduled  bool // it is the run of a schedule, so no client can try another node

	External bool  // this node keeps no copy: it only looks for nodes that do
	Adder    Adder // is told when Sync nodes hold the job, if Add reports that it waits; may be nil

	Restored *Restored // nil unless the job comes from an export

	// Only the store sets these.
	KeepsWaiting bool                 // see KeepWaiting
	OnlyAsks     bool                 // see AskForKey
	FirstLeader  nodeset.Node         // a node that may have added the job too; Self: none. See protocol/list_repeats.go
	Place        func(h jobid.Handle) // gives the job with that handle its position in a list, instead of Side
}

// IsMember reports whether the job is a member of a sorted set.
func (spec *Spec) IsMember() bool { return spec.Attributes != nil && spec.Attributes.Scored }

// Kind decides what a new job is.
func (spec *Spec) Kind() jobkind.Kind {
	switch {
	case spec.Side == 0:
		return jobkind.OfAddJob(spec.TTL)
	case spec.Tracked:
		return jobkind.Tube
	case spec.IsMember():
		return jobkind.Member
	}
	return jobkind.Element
}

// IsEndless reports whether the job never expires.
func (spec *Spec) IsEndless() bool { return jobkind.Endless(unit.Millis(spec.TTL) * 1000) }

package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// Names of other packages that are part of this package's interface.
type (
	// ID is the id of a job.
	ID = jobid.ID
	// NodeID is the id of a node.
	NodeID = nodeset.ID
	// NodeIndex numbers the nodes.
	NodeIndex = nodeset.Index
	// Set is a set of nodes.
	Set = nodeset.Set
	// Attributes are what only some jobs have.
	Attributes = wire.Attributes
	// Outcome says how a job has ended.
	Outcome = wire.Outcome
	// End says how and when a job has ended, and has its result.
	End = wire.End
)

// MaxResult is the maximum length of the result of a job, in bytes.
const MaxResult = wire.MaxResult

// Self is the number of this node.
const Self = nodeset.Self

// The outcomes that clients see.
const Lives, Done, Died, Gone = wire.Lives, wire.Done, wire.Died, wire.Gone

// ErrCorrupt says that bytes are not what a node writes.
var ErrCorrupt = wire.ErrCorrupt

// SetOf returns the set of these nodes.
func SetOf(numbers ...uint16) Set { return nodeset.Of(numbers...) }

// Hash16 returns the hash that decides which shard has a queue.
func Hash16(queue []byte) uint16 { return jobid.Hash16(queue) }

package model

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// Quota is a limit that the shards of a node share. Its methods are called under the lock of a shard.
type Quota interface {
	Take() bool // reports whether one more is allowed
	Give()      // gives one back
}

// Limits bound a shard.
type Limits struct {
	Queues     Quota         // names of queues; nil: no limit
	OrphanAcks Quota         // acknowledgements of unknown jobs; nil: no limit
	Texts      TextBudget    // of failures; nil: no limit
	Nodes      nodeset.Index // numbers the nodes; nil: there is only this one
	Seed       uint64        // of random choices

	Backlogged func(node nodeset.Node) bool // so much waits for the link to a node that no job should follow now; nil: never
	Links      Links                        // nil: no link is ever busy

	DefaultCopies func() int // of a job whose producer names no number; nil: it never grows
	Voters        func() int // of how many nodes this one needs a majority; nil or 0: it needs none

	Policy func() Policy // nil: the zero Policy

	// NextPlace returns a creation time from least on that is later than all that it has returned to any shard. nil: there is one shard.
	NextPlace func(least unit.Nanos) unit.Nanos
}

// Links says how busy the links to other nodes are. Its methods are called during changes.
type Links interface {
	// Room returns how many bytes of copies may follow now. If it is above 0, one copy of any size may.
	Room(node nodeset.Node) int
	// Lag returns how long the link takes to answer, in milliseconds, and whether there is a link.
	Lag(node nodeset.Node) (ms unit.Millis, up bool)
	// Silence returns for how many milliseconds nothing has come from the node.
	Silence(node nodeset.Node) unit.Millis
	// IsClear reports whether a large body or result may follow now.
	IsClear(node nodeset.Node) bool
	// LineUp asks for a call of Shard.UseTurn when it may. The call can be left out, so the job's timer must ask again.
	LineUp(node nodeset.Node, id jobid.ID)
}

// LargeBody is the size from which a body or result waits for its turn on a link, in bytes.
const LargeBody = 16 << 10

// LongName is the maximum length of a queue's name by default, in bytes. Clients may be allowed longer names.
const LongName = 1024

// MaxGiven is how many jobs a node gives at a time at most.
const MaxGiven = 100

// AnyRetry makes Thaw cover all jobs.
const AnyRetry = 1 << 62

// MaxSchedule is the maximum length of the text of a schedule, in bytes.
const MaxSchedule = 60_000

// ScarceCopies is the highest number of copies for which a shard knows in which queues it has such jobs; see queues/scarce.go.
const ScarceCopies = 2

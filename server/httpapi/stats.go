package httpapi

import (
	"time"

	"github.com/disqo/disqo/server/node/admission"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/persistence"
	"github.com/disqo/disqo/server/node/stats"
	"github.com/disqo/disqo/store/model"
)

// Stats are the numbers that metrics and the dashboard show. Queues come from Broker.Queues.
type Stats struct {
	ID, Version, Commit string
	Address             string // host:port for clients
	Zone                string // "" if the node has none
	Uptime              time.Duration
	Now                 int64 // the cluster's time, Unix milliseconds

	Commands []Command

	Connections, Rejected int64 // since the start
	Connected, Blocked    int64 // now
	NetInput, NetOutput   int64 // bytes

	Channels, Patterns, Subscribers int   // that have subscribers; clients with subscriptions
	Unpublished                     int64 // messages of channels that were not sent to a node

	Jobs       model.Counts
	QueueCount int // live queues

	MemoryUsed, MemoryMax int64 // bytes used by jobs and queues; 0: no limit

	Admission admission.State
	Refusals  map[admission.Cause]uint64 // since the start

	ClientMemory    []MemoryPart // what clients hold
	ClientMemoryMax int64        // bytes; 0: no limit
	Evicted         int64        // clients that were closed because of that limit

	Log     persistence.Info
	Loading bool

	Peers                []Peer
	Known, Reachable     int    // nodes of the cluster, including this one; peers that can take copies
	Unjoined             bool   // it has the directive join, but knows no other node
	Leader               string // its id; "" while there is none
	Leaving              bool
	Voters               int  // 0 while the majority rule is not in force
	Unprotected          bool // the majority rule should protect the cluster, but does not
	Health               Health
	LinksSent, LinksRead int64 // bytes
	BadMessages          int64
	Copies               Histogram // how long ADDJOBs waited for copies
	LostCopies           model.RepairCounts

	Drift map[string][]string // for each directive that must be equal, the ids of the peers that differ
}

// Health says what is wrong with a node, as INFO does. The zero value is that of a healthy node.
type Health struct {
	Name   string `json:"name"`
	Reason string `json:"reason"`
	Sick   bool   `json:"sick"` // the node cannot work
}

// MemoryPart is the memory that is used for one purpose.
type MemoryPart struct {
	Name  string
	Bytes int64
}

// Peer is another node of the cluster.
type Peer struct {
	ID      string
	Address string // host:port for clients
	Zone    string
	State   peers.State
	Failed  bool
	Leaving bool

	Admission admission.State // as far as its memory tells
}

// Command has the durations of all calls of a command.
type Command struct {
	Name  string
	Calls Histogram
}

// Histogram counts durations.
type Histogram struct {
	Count uint64
	Sum   time.Duration
	// Buckets has the number of durations below 1 µs, then those from 1 to 2 µs, 2 to 4 µs, 4 to 8 µs and so on.
	Buckets []uint64
}

// QueuesMax is how many queues the dashboard lists. queuesScrapedMax is how many have their own samples in the
// metrics, about 20 each, and up to 11 more for settings.
const (
	QueuesMax        = stats.ShownMax
	queuesScrapedMax = 500
)

package admission

import (
	"strings"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
)

// occupant is something that holds memory, and how to free that. The texts are for any client, so they name no queue.
type occupant struct {
	bytes        int64
	name, remedy string
}

// leastOccupant is the part of maxmemory, in per cent, below which an occupant explains no refusal.
const leastOccupant = 10

// largestOccupant returns what holds the most memory at this node, or the zero value if nothing holds much or AdviceOnAcks names it.
// It is never the finished jobs, because they are dropped before a job is refused.
func (g *Gate) largestOccupant() (largest occupant) {
	used := g.shards.MemoryParts()
	dead := g.shards.DeadBytes()
	acks := g.keptAcks()
	for _, o := range [...]occupant{
		{dead, "dead jobs", "retry them with KICK, or delete them with QPURGE queue STATE dead"},
		{used.Jobs - dead - acks - g.shards.Exempt(), "unfinished jobs", "start workers for the largest queues, or QPURGE them"},
		{used.Keys, "reserved UNIQUE keys", "use a shorter FOR, or free them with QPURGE queue CLUSTER"},
		{used.Queues, "the queues themselves", "use fewer queues and groups, and unpause the empty ones"},
		{used.Schedules, "schedules", "remove some with UNSCHEDULE"},
		{used.Settings, "pauses, purges and settings of queues", "end pauses with PAUSE queue none CLUSTER"},
		{used.Other, "waiting commands and acknowledgements for unreachable nodes", "close clients, and restart or FORGET those nodes"},
	} {
		if o.bytes > largest.bytes {
			largest = o
		}
	}
	if largest.bytes < max(acks, percent(g.shards.MaxMemory(), leastOccupant)) {
		return occupant{}
	}
	return largest
}

// sentence returns what follows the text of a Refusal.
func (o occupant) sentence() string {
	if o.name == "" {
		return ""
	}
	return ". The largest use of this node's memory is " + o.name + ": " + o.remedy
}

// keptAcks returns the bytes of the acknowledged jobs that wait for a node which does not answer. Even a replaced node may return with its
// disk, and would deliver them again. So only the operator may give it up.
func (g *Gate) keptAcks() int64 {
	if !g.KeepsLeftovers() {
		return 0
	}
	return int64(g.shards.Counts().Jobs[model.ClassAcked]) * store.ReplacedCost
}

// AdviceOnAcks returns a sentence on how to free keptAcks, or "" if they do not explain a refusal. It has the IDs, because CLUSTER NODES omits
// replaced nodes. What the peers keep is not known here.
func (g *Gate) AdviceOnAcks(cause Cause) string {
	silent := g.peers.View().Silent()
	var subject string
	switch {
	case silent.Empty():
		return ""
	case cause == Peers:
		subject = "The full nodes may keep"
	case g.keptAcks() > percent(g.shards.MaxMemory(), leastOccupant):
		subject = "Much of this node's memory holds"
	default:
		return ""
	}
	return subject + " acknowledgements for a node that is down or was replaced: start it, or if its data is gone for good, send CLUSTER FORGET " +
		strings.Join(g.peers.Names(silent), " and CLUSTER FORGET ")
}

// Advised is a refusal whose reply gets a further sentence.
type Advised struct {
	error
	Advice string
}

// Unwrap returns the refusal.
func (a *Advised) Unwrap() error { return a.error }

// advise adds AdviceOnAcks to a refusal.
func (g *Gate) advise(cause Cause, refusal error) error {
	if advice := g.AdviceOnAcks(cause); advice != "" {
		return &Advised{refusal, advice}
	}
	return refusal
}

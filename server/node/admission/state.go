package admission

import (
	"errors"
	"fmt"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/node/peers"
)

// Cause says why new jobs are refused.
type Cause uint8

// The causes.
const (
	None        Cause = iota
	LargeQueues       // only the queues that exceed their share are refused
	Memory            // this node is short of memory
	Disk              // the disk of this node is full
	Peers             // too few other nodes have room for copies
	Leader            // the leader is short of memory, so its queues are refused; it also counts these refusals itself, as Memory
	causes
)

// Causes has all causes but None.
var Causes = []Cause{LargeQueues, Memory, Disk, Peers, Leader}

func (c Cause) String() string {
	return [...]string{"none", "large-queues", "memory", "disk", "peers", "leader"}[c]
}

// State says whether a node refuses new jobs.
type State struct {
	Cause Cause
	Used  int64 // bytes of memory; see shards.Shards.Memory
	Limit int64 // the value of Used at which refusals begin; 0: there is none
}

// State returns the present state. It takes no lock of a shard.
func (g *Gate) State() State {
	used, limit := g.shards.Memory()
	st := State{Used: used, Limit: g.LimitFor(limit)}
	view := g.peers.View()
	switch {
	case g.shards.DiskIsFull():
		st.Cause = Disk
	case peers.MemoryLevel(used, limit) > 0:
		st.Cause = Memory
	case !view.Full.Empty() && 1+view.Reachable.Minus(view.Full).Len() < g.sync():
		st.Cause = Peers
	case g.leaderLacksMemory():
		st.Cause = Leader
	case usage{g.shares.largest.Load(), used, limit}.exceedsShare(1):
		st.Cause = LargeQueues
	}
	return st
}

// LimitFor returns State.Limit for a node with that maxmemory.
func (g *Gate) LimitFor(maxMemory int64) int64 {
	return percent(maxMemory, fairPercent)
}

// Refusals returns how many changes were refused for a cause.
func (g *Gate) Refusals(c Cause) uint64 { return g.refusals[c].Load() }

// ErrPeersDisks says that only full disks keep the peers from holding the copies of a job. Its text is for clients.
var ErrPeersDisks = errors.New("the disks of the nodes that would hold the copies are full; free some space there, or consume jobs")

// Refuse counts a refusal and returns its error. That is a *Refusal, or plain if queue is nil. Either may be *Advised. It may also wrap
// ErrPeersDisks.
func (g *Gate) Refuse(cause Cause, queue []byte, plain error) error {
	g.refusals[cause].Add(1)
	if queue == nil {
		return g.advise(cause, plain)
	}
	if cause == Peers && g.peersAbove(fairPercent) == 0 {
		return fmt.Errorf("%w: %w", ErrPeersDisks, plain)
	}
	return g.advise(cause, &Refusal{cause: cause, queue: string(queue), usage: g.usageOf(queue), occupant: g.largestOccupant(), plain: plain})
}

// CountDisk returns err, and counts it if it says that the disk is full.
func (g *Gate) CountDisk(err error) error {
	if err != nil && errors.As(err, new(*aof.FullError)) {
		g.refusals[Disk].Add(1)
	}
	return err
}

// RefuseForCopies is Refuse for a job that this node has admitted, but whose copies the peers have refused. They give no reason, so
// the cause follows from the memory that they have reported. The error is plain if none is short, or if queue is empty.
func (g *Gate) RefuseForCopies(queue []byte, plain error) error {
	cause := Peers
	short := g.peersAbove(fairPercent) > 0
	if short && g.peers.View().Full.Empty() {
		cause = LargeQueues
	}
	g.refusals[cause].Add(1)
	if !short || len(queue) == 0 {
		return plain
	}
	// What the queue holds here explains nothing.
	return g.advise(Peers, &Refusal{cause: Peers, queue: string(queue), occupant: g.largestOccupant(), plain: plain})
}

// CountLeader counts a forwarded command that got an OOM error, if the leader is full.
func (g *Gate) CountLeader() {
	if g.leaderLacksMemory() {
		g.refusals[Leader].Add(1)
	}
}

func (g *Gate) leaderLacksMemory() bool {
	view := g.peers.View()
	if !view.Full.Has(view.Leader) {
		return false
	}
	link := g.peers.Link(view.Leader)
	return peers.MemoryLevel(link.MemoryUsed, link.MemoryMax) > 0
}

// Refusal is an error that names its cause and its queue. Its text is for clients, so it names no other queue.
type Refusal struct {
	cause    Cause
	queue    string
	usage    usage
	occupant occupant
	plain    error
}

func (r *Refusal) Error() string {
	why := fmt.Sprintf("this node is out of memory, with %d of %d bytes in use", r.usage.used, r.usage.limit)
	advice := "see the largest queues in disqo top"
	switch r.cause {
	case LargeQueues:
		why = fmt.Sprintf("it holds %d bytes, and the remaining memory is kept for smaller queues", r.usage.held)
		advice = "consume its jobs, add less at once"
	case Peers:
		why = "the nodes that would hold the copies are out of memory"
	}
	return fmt.Sprintf("no room in the queue %.128q: %s; %s, or raise maxmemory", r.queue, why, advice) + r.occupant.sentence()
}

// Unwrap returns the error without the cause and the queue.
func (r *Refusal) Unwrap() error { return r.plain }

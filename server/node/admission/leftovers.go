package admission

import (
	"fmt"
	"strings"

	"github.com/disqo/disqo/server/node/peers"
)

// A job that is moved or replaced gets a new id. Its old entry stays, without the body, until all its holders know. If one of them does not
// answer, a command that otherwise needs no memory leaves these *leftovers* at all other holders, for as long as that node is away.
//
// Invariant: leftovers take no node beyond its reserve, and they leave room for the small queues. A removal is never
// refused: its job leaves an entry too, but frees its body.

const (
	// leastAllowance is how many bytes of leftovers a node keeps at least before it refuses any.
	leastAllowance = 64 << 10

	// workerListJobs is the length up to which a list counts as that of the jobs which a worker is running.
	workerListJobs = 1024
)

// KeepsLeftovers reports cheaply whether some peer does not answer.
func (g *Gate) KeepsLeftovers() bool { return !g.peers.View().Silent().Empty() }

// IsWorkerList reports whether a move to a list of that length needs no admission. Only workers can empty a full cluster, and they take
// their jobs that way.
func IsWorkerList(length int) bool { return length < workerListJobs }

// AdmitLeftovers returns nil if a change that adds jobs to a queue may grow by so many bytes of leftovers. The class is FollowUp or New. The
// caller has seen KeepsLeftovers. A refusal is counted.
func (g *Gate) AdmitLeftovers(queue []byte, bytes int64, class Class) error {
	if bytes <= 0 {
		return nil
	}
	cause := g.checkLeftovers(queue, bytes, class)
	if cause == None || g.hasAllowanceFor(bytes) {
		return nil
	}
	g.refusals[cause].Add(1)
	return &LeftoversError{bytes: bytes, silent: g.peers.Names(g.peers.View().Silent())}
}

// checkLeftovers judges this node and each peer that answers, because those cannot refuse a move.
func (g *Gate) checkLeftovers(queue []byte, bytes int64, class Class) Cause {
	own := g.usageOf(queue)
	if cause := g.checkLeftoversAt(own, bytes, class); cause != None {
		return cause
	}
	for peer := range g.peers.View().Answering().Each {
		link := g.peers.Link(peer)
		if g.checkLeftoversAt(usage{own.held, link.MemoryUsed, link.MemoryMax}, bytes, class) != None {
			return Peers
		}
	}
	if !g.shares.admit(queue, own, bytes, FollowUp, 1) {
		return LargeQueues
	}
	return None
}

// checkLeftoversAt judges one node. A few leftovers of a follow-up may use its reserve. All others must leave it able to take new jobs.
func (g *Gate) checkLeftoversAt(u usage, bytes int64, class Class) Cause {
	usesReserve := class == FollowUp && bytes <= allowanceOf(u.limit)
	part := int64(peers.LowPercent)
	if usesReserve {
		part = reservePercent
	}
	switch {
	case u.limit <= 0:
	case u.used+bytes > percent(u.limit, part):
		return Memory
	case !usesReserve && !u.mayGrow(bytes, 1):
		return LargeQueues
	}
	return None
}

// hasAllowanceFor reports whether the leftovers of this node stay negligible with so many more bytes. Then they are not why memory is
// short. So a node that has been away for long, and holds none of the present jobs, causes no refusals.
func (g *Gate) hasAllowanceFor(bytes int64) bool {
	return g.keptAcks()+bytes <= allowanceOf(g.smallestLimit())
}

// smallestLimit returns the lowest maxmemory of this node and the peers that answer. One of them must have a limit.
func (g *Gate) smallestLimit() int64 {
	least := g.shards.MaxMemory()
	for peer := range g.peers.View().Answering().Each {
		limit := g.peers.Link(peer).MemoryMax
		if limit > 0 && (least <= 0 || limit < least) {
			least = limit
		}
	}
	return least
}

func allowanceOf(limit int64) int64 { return max(leastAllowance, limit/leastExtra) }

// LeftoversError is the error of AdmitLeftovers. Its text is for clients.
type LeftoversError struct {
	bytes  int64
	silent []string
}

func (e *LeftoversError) Error() string {
	return fmt.Sprintf("a node does not answer, so the others must keep the old entries of moved or replaced jobs for it, and they have no room "+
		"for %d more bytes; nothing was changed. Start that node or remove it with CLUSTER FORGET %s, consume jobs, or raise maxmemory",
		e.bytes, strings.Join(e.silent, " and "))
}

package absence

import (
	"maps"
	"slices"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// Concern says on which jobs the answer to a command depends. The zero value names none.
type Concern struct {
	Queue  []byte                  // those of this queue, or
	Queues func(queue string) bool // those of the queues that this selects
	Ended  bool                    // also the finished jobs of these queues
}

// Jobs returns the Concern of a command that looks for some jobs. An id has only the hash of its queue.
func Jobs(ids ...jobid.ID) Concern {
	if len(ids) == 0 {
		return Concern{}
	}
	hashes := make(map[uint16]bool, len(ids))
	for i := range ids {
		hashes[ids[i].Hash()] = true
	}
	return Concern{Queues: func(queue string) bool { return hashes[jobid.Hash16([]byte(queue))] }, Ended: true}
}

func (c *Concern) isEmpty() bool { return c.Queue == nil && c.Queues == nil }

func (c *Concern) includes(s *wire.Scarce) bool {
	switch {
	case s.Ended && !c.Ended:
		return false
	case c.Queues != nil:
		return c.Queues(s.Queue)
	}
	return c.Queue != nil && s.Queue == string(c.Queue)
}

// Excuses says which nodes the others stand in for at a moment. A command must get it before it asks any node, because the answers of
// earlier moments may lack the jobs that were taken over since. It never changes, and nil excuses no node.
type Excuses struct {
	reports  map[string]lastReport // by the ids of these nodes
	down     int                   // members that were down, excused or not
	deferred wire.QueueSet         // see model.View.Deferred
}

// lastReport is the last report of a node that is down.
type lastReport struct {
	*wire.Coverage
	holds bool // see Absence.reportHolds
}

// Nodes returns the ids of the nodes that the others stand in for, in order.
func (e *Excuses) Nodes() []string {
	if e == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(e.reports))
}

// Cover reports whether the answers of all other nodes are complete without those of the missing ones, which are named by their ids.
func (e *Excuses) Cover(missing []string, c Concern) bool {
	if len(missing) == 0 {
		return true
	}
	if e == nil || e.awaitsLeader(&c) {
		return false
	}
	absent := max(len(missing), e.down) // a node that was replaced since then has not answered either
	for _, id := range missing {
		report, isDown := e.reports[id]
		if !isDown || report.mayHaveAllCopies(absent, &c) {
			return false
		}
	}
	return true
}

// awaitsLeader reports whether a command concerns a list that a new leader has yet to gather. Its elements may be in no queue.
func (e *Excuses) awaitsLeader(c *Concern) bool {
	return e.deferred != "" && (c.Queues != nil || c.Queue != nil && e.deferred.Has(c.Queue))
}

// KnowOfGap reports whether a missing node has said that it has a job which a command concerns, and which the others may lack.
func (e *Excuses) KnowOfGap(missing []string, c Concern) bool {
	return e != nil && slices.ContainsFunc(missing, func(id string) bool {
		report, isDown := e.reports[id]
		return isDown && report.names(len(missing), &c)
	})
}

// mayHaveAllCopies reports whether the node may have a job that a command concerns, and whose copies are all at so many missing nodes.
func (r lastReport) mayHaveAllCopies(missing int, c *Concern) bool {
	copies := int(r.Copies)
	if r.Stopped { // it has named each queue with a job that no other node has
		copies = max(copies, 2)
	}
	switch {
	case missing >= copies:
		return true
	case c.isEmpty(), planted.Is(planted.ForgottenOnlyCopy):
		return false
	}
	return !r.holds || r.Omitted || r.names(missing, c)
}

// names reports whether the node has named a queue that a command concerns, for a job with at most so many copies.
func (r lastReport) names(copies int, c *Concern) bool {
	return slices.ContainsFunc(r.Scarce, func(s wire.Scarce) bool { return int(s.Copies) <= copies && c.includes(&s) })
}

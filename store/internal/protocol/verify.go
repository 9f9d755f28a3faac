package protocol

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// Verify checks everything that must be true between two changes. It returns an error that describes the first wrong
// job or queue. now is a time, in milliseconds, for which Tick has nothing left to do: then no job may outlive its TTL;
// 0 if there is no such time. From the first Replay to the end of Settle it checks only the structure.
//
// It changes nothing and does not panic. It visits every job, queue, ticket and page, and allocates memory for each, so
// it is for tests, the simulator and programs built with the tag invariants. VerifyCounts is cheaper.
func (s *Shard) Verify(now unit.Millis) error {
	if err := s.VerifyStructure(now); err != nil || s.Table.IsLoading() {
		return err
	}
	if err := s.Queues.VerifyStates(); err != nil {
		return err
	}
	for h := range s.Table.Handles {
		j := s.Table.Slot(h)
		c := s.Table.Copies(h)
		switch {
		case s.adders[h] != nil && (c == nil || j.State() == jobstate.Acked):
			return s.Table.BadJob(h, "its adder waits, but it does not wait for copies")
		case c != nil && c.Is(table.FlagSpreading) && c.ActAt() == 0 && !s.copiesMissing:
			return s.Table.BadJob(h, "it needs more copies, but has no time for the next attempt")
		}
	}
	return nil
}

// VerifyStructure checks what must be true even if the AOF was wrong about the jobs.
func (s *Shard) VerifyStructure(now unit.Millis) error {
	if err := s.Queues.VerifyStructure(now, s.recountBytes()); err != nil {
		return err
	}
	for h, adder := range s.adders {
		if adder == nil || !s.Table.IsHandle(h) {
			return table.Broken("handle %d is listed with the adders, but has no job or no adder", h)
		}
	}
	return cmp.Or(s.verifyOthers(), s.Claims.verify())
}

// recountBytes returns how much memory the tables of this layer use.
func (s *Shard) recountBytes() (bytes int64) {
	bytes = s.Claims.recountBytes()
	for key := range s.purges.Scan {
		bytes += purgeCost(key)
	}
	for _, d := range s.demand {
		bytes += demandCost(d)
	}
	for _, o := range s.orphanAcks {
		bytes += o.cost()
	}
	for name, list := range s.expired.byName.Scan {
		bytes += list.cost(name)
	}
	return bytes + watchCost*int64(s.watches.Len())
}

// verifyOthers checks the orphan acks, and the demand of other nodes.
func (s *Shard) verifyOthers() error {
	for id, d := range s.orphanAcks {
		switch at := min(d.ptime, d.etime); {
		case s.Table.Handle(&id) != 0:
			return table.Broken("job %s is known, but has an orphan acknowledgement: %+v", id, *d)
		case at < s.orphanNext:
			return table.Broken("the orphan acknowledgement of job %s is due at %d, before the next look at %d: %+v", id, at, s.orphanNext, *d)
		}
	}
	if len(s.demand) > demandQueuesMax {
		return table.Broken("nodes wait for jobs of %d queues", len(s.demand))
	}
	for name, nodes := range s.demand {
		if len(nodes) == 0 {
			return table.Broken("queue %q: no node needs its jobs", name)
		}
		for i, n := range nodes {
			if n.node == nodeset.Self || slices.ContainsFunc(nodes[:i], func(o need) bool { return o.node == n.node }) {
				return table.Broken("queue %q: these nodes need its jobs: %v", name, nodes)
			}
		}
	}
	return nil
}

// verify checks the claims for keys.
func (k *Claims) verify() error {
	for id, c := range k.byID {
		if c.spec.ID != id || c.due < k.next || c.phase != claimPaused && k.first[c.name] != c {
			return table.Broken("the claim of job %s for %q acts at %d, the next one at %d", id, c.name, c.due, k.next)
		}
	}
	for name, c := range k.first {
		if k.byID[c.spec.ID] != c || c.name != name {
			return table.Broken("the first claim for %q is gone", name)
		}
	}
	for ticket, c := range k.byTicket {
		if k.first[c.name] != c {
			return table.Broken("the claim with the ticket %s is gone", ticket)
		}
	}
	return nil
}

// recountBytes returns how much memory the claims use.
func (k *Claims) recountBytes() (bytes int64) {
	for _, c := range k.byID {
		bytes += c.cost()
	}
	return bytes
}

package protocol

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/nodeset"
)

// Verify checks everything that must be true between two changes. It returns an error that describes the first wrong
// job or queue. now is a time, in milliseconds, for which Tick has nothing left to do: then no job may outlive its TTL;
// 0 if there is no such time. From the first Replay to the end of Settle it checks only the structure.
//
// It changes nothing and does not panic. It visits every job, queue, ticket and page, and allocates memory for each, so
// it is for tests, the simulator and programs built with the tag invariants. VerifyCounts is cheaper.
func (s *Shard) Verify(now int64) error {
	if err := s.VerifyStructure(now); err != nil || s.IsLoading() {
		return err
	}
	if err := s.VerifyStates(); err != nil {
		return err
	}
	for h := range s.Handles {
		switch j, c := s.Slot(h), s.Copies(h); {
		case s.adders[h] != nil && (c == nil || j.State() == table.StateAcked):
			return s.BadJob(h, "its adder waits, but it does not wait for copies")
		case c != nil && c.Is(table.FlagSpreading) && c.ActAt() == 0 && !s.copiesMissing:
			return s.BadJob(h, "it needs more copies, but has no time for the next attempt")
		}
	}
	return nil
}

// VerifyStructure checks what must be true even if the AOF was wrong about the jobs.
func (s *Shard) VerifyStructure(now int64) error {
	if err := s.Registry.VerifyStructure(now, s.recountBytes()); err != nil {
		return err
	}
	for h, adder := range s.adders {
		if adder == nil || !s.IsHandle(h) {
			return table.Broken("handle %d is listed with the adders, but has no job or no adder", h)
		}
	}
	return cmp.Or(s.verifyOthers(), s.verifyClaims())
}

// recountBytes returns how much memory the tables of this layer use.
func (s *Shard) recountBytes() (bytes int64) {
	for _, c := range s.claims.byID {
		bytes += c.cost()
	}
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
		case s.Handle(&id) != 0:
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

// verifyClaims checks the claims for keys.
func (s *Shard) verifyClaims() error {
	for id, c := range s.claims.byID {
		if c.spec.ID != id || c.due < s.claims.next || c.stage != claimPaused && s.claims.first[c.name] != c {
			return table.Broken("the claim of job %s for %q acts at %d, the next one at %d", id, c.name, c.due, s.claims.next)
		}
	}
	for name, c := range s.claims.first {
		if s.claims.byID[c.spec.ID] != c || c.name != name {
			return table.Broken("the first claim for %q is gone", name)
		}
	}
	return nil
}

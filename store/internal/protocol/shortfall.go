package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/wire"
)

// Operators need to know at once which copies are missing, whereas the repair waits and takes its time. So the count is a walk of
// its own, which changes nothing.

// copiesOverdue is after how many waits, about 1.5 s in all, a first copy counts as missing. Under load, some are always on their way.
const copiesOverdue = 4

// aloneOverdue is the age at which a job with a single copy counts, in milliseconds. Its waits begin anew when a partition ends.
const aloneOverdue = 1500

// Shortfall counts what has too few copies. One holder counts each job, so the counts of all nodes add up.
type Shortfall struct {
	Alive     nodeset.Set // the peers whose copies count
	Doubtful  nodeset.Set // those of them that count only when they have answered the check of the copies
	MaxCopies int         // no job needs more copies than this
	Now       int64       // in milliseconds

	Jobs    int // the result of CountMissing
	Results int // the result of CountMissingResults
	Keys    int // the result of CountMissingKeys

	nextKey unique.Key // where CountMissingKeys goes on
}

// CountMissing visits up to n jobs from position pos on (0 at first), and returns the position to continue from, -1 at the end.
func (s *Shard) CountMissing(f *Shortfall, pos int64, n int) int64 {
	trusted := f.Alive.Minus(f.Doubtful.And(s.repair.unverified)).With(nodeset.Self)
	return s.Walk(pos, n, func(h uint32) {
		if s.countsAsMissing(h, trusted, f) && !planted.Is(planted.BlindCheck) {
			f.Jobs++
		}
	})
}

// countsAsMissing reports whether a job has too few copies on some nodes, and this node is the one to count it.
func (s *Shard) countsAsMissing(h uint32, nodes nodeset.Set, f *Shortfall) bool {
	j, c := s.Slot(h), s.Copies(h)
	if j.Retry() == 0 || j.Repl() < 2 || j.State() == table.StateAcked || s.awaited(h) {
		return false
	}
	enough := func(holders nodeset.Set) bool {
		return holders.Len() >= min(int(j.Repl()), f.MaxCopies) && !s.lacksZone(h, holders)
	}
	have := s.Confirmed(h).And(nodes)
	switch spreading := c != nil && c.Is(table.FlagSpreading); {
	case enough(have):
		return false
	case spreading && enough(s.Holders(h).And(nodes)): // the other holders take the pending copies for granted
		longAlone := have.Len() == 1 && c.Tries() > 0 && s.ToClusterTime(f.Now)-s.Added(h)/1e6 >= aloneOverdue
		return c.Is(table.FlagRepairing) || c.Tries() >= copiesOverdue || longAlone
	}
	return s.firstOf(h, have) == nodeset.Self
}

// CountMissingResults counts the finished jobs that lack copies, each at only one holder. It returns the next position, or -1 at
// the end.
func (s *Shard) CountMissingResults(f *Shortfall, pos int64, n int) int64 {
	all := s.Finished().Places()
	end := min(int(pos)+n, len(all))
	for _, job := range all[min(int(pos), end):end] {
		if job == nil {
			continue
		}
		have := job.Holders.And(f.Alive).With(nodeset.Self)
		if have.Len() < min(s.ResultCopies(job), f.MaxCopies) && s.chooseByID(&job.ID, have) == nodeset.Self {
			f.Results++
		}
	}
	if end == len(all) {
		return -1
	}
	return int64(end)
}

// CountMissingKeys counts the kept keys that lack copies. A key does not name its other keepers, so each of them counts it. It
// returns the next position, or -1 at the end.
func (s *Shard) CountMissingKeys(f *Shortfall, pos int64, n int) (next int64) {
	from := f.nextKey
	f.nextKey = unique.Key{}
	next = -1
	s.Keys().KeptFrom(&from, func(o *unique.Key) bool {
		if n == 0 {
			f.nextKey = unique.Key{Name: o.Name, ID: o.ID}
			next = pos + 1
			return false
		}
		n--
		if needsKeepers(f.Now, o) && s.lacksKeepers(o, f.MaxCopies) {
			f.Keys++
		}
		return true
	})
	return next
}

// Repairing reports whether a check of the copies is under way or planned, or has not reached all of its goals.
func (s *Shard) Repairing() bool { return s.repair.on }

// Verifying reports whether the shard has yet to find out which copies some peers hold.
func (s *Shard) Verifying(peers nodeset.Set) bool {
	return s.repair.ask || !s.repair.unverified.And(peers).Empty()
}

// OwesEntries reports whether settings, pauses or schedules have yet to be exchanged with one of some peers.
func (s *Shard) OwesEntries(peers nodeset.Set) bool {
	for peer := range peers.Each {
		if s.catchUp.entries.owes(peer) || s.catchUp.missed.Has(peer) {
			return true
		}
	}
	return false
}

// verification says which nodes may still report a missing copy. A node that holds a copy does not answer CHECKCOPY. So the last
// question is a barrier: it is about a job that does not exist, and its answer follows all others.
type verification struct {
	unverified nodeset.Set // nodes that are back, and have not answered the barrier
	questioned nodeset.Set // those that the present check has asked about a job
	barrier    jobid.ID    // valid if questioned is not empty
}

// noteAsked is called when the check asks nodes that are back about a job.
func (s *Shard) noteAsked(h uint32, nodes nodeset.Set) {
	v := &s.repair.verification
	if v.questioned.Empty() && !nodes.Empty() {
		v.barrier = *s.Slot(h).ID() // it leads to this shard
		random, salt := v.barrier.Random(), s.Random()|1
		for i := range 8 {
			random[i] ^= byte(salt >> (8 * i))
		}
	}
	v.questioned = v.questioned.Or(nodes)
}

// sendBarrier is called when all questions of a check are sent. A node that cannot be reached is checked again when it is back.
func (s *Shard) sendBarrier(fx *model.Effects) {
	v := &s.repair.verification
	v.unverified = v.unverified.And(v.questioned).And(s.View().Reachable)
	s.send(v.unverified, &wire.CheckCopy{ID: v.barrier}, fx)
}

// noteDropped is called when a node says that it lacks a job which this one does not have either.
func (v *verification) noteDropped(from uint16, id *jobid.ID) {
	if *id == v.barrier {
		v.unverified = v.unverified.Without(from)
	}
}

package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/unit"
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
	Behind    nodeset.Set // peers that may have missed revisions, which the check has yet to compare or a link to deliver
	MaxCopies int         // no job needs more copies than this
	Now       unit.Millis // in milliseconds

	Jobs     int // the result of CountMissing
	Outdated int // its other result, for the stop check: outdated copies here, and those of peers that have missed news
	Results  int // the result of CountMissingResults
	Keys     int // the result of CountMissingKeys

	nextKey unique.Position // where CountMissingKeys goes on
}

// CountMissing counts the jobs that lack copies.
func (s *Shard) CountMissing(f *Shortfall, cursor *model.Cursor) {
	trusted := f.Alive.Minus(f.Doubtful.And(s.Repair.Unverified())).With(nodeset.Self)
	compared := trusted.Minus(f.Behind).Minus(s.Repair.Unverified()) // these are known to have the latest revisions, or to lack them
	for h := range s.Table.Walk(cursor) {
		nodes := trusted
		if s.Table.Revision(h) != 0 {
			nodes = compared
		}
		if s.countsAsMissing(h, nodes, f) && !planted.Is(planted.BlindCheck) {
			f.Jobs++
		}
		if s.countsAsOutdated(h, nodes, f) && !planted.Is(planted.OutdatedCounts) {
			f.Outdated++
		}
	}
}

// needsCopies reports whether the count includes a job.
func (s *Shard) needsCopies(h jobid.Handle) bool {
	j := s.Table.Slot(h)
	return j.Retry() > 0 && j.Repl() >= 2 && j.State() != jobstate.Acked && !s.awaited(h)
}

// suffice reports whether a job needs no other holders than these.
func (s *Shard) suffice(h jobid.Handle, holders nodeset.Set, f *Shortfall) bool {
	return holders.Len() >= min(int(s.Table.Slot(h).Repl()), f.MaxCopies) && !s.lacksZone(h, holders)
}

// countsAsMissing reports whether a job has too few copies on some nodes, and this node is the one to count it.
func (s *Shard) countsAsMissing(h jobid.Handle, nodes nodeset.Set, f *Shortfall) bool {
	if !s.needsCopies(h) {
		return false
	}
	c := s.Table.Copies(h)
	have := s.Table.Confirmed(h).And(nodes)
	switch spreading := c != nil && c.Is(table.FlagSpreading); {
	case s.suffice(h, have, f): // only the source knows of an outdated copy
		outdated := s.outdatedHolders(h)
		return !outdated.Empty() && !s.suffice(h, have.Minus(outdated), f) && !planted.Is(planted.OutdatedCounts)
	case spreading && s.suffice(h, s.Table.Holders(h).And(nodes), f): // the other holders take the pending copies for granted
		longAlone := have.Len() == 1 && c.Tries() > 0 && s.Table.ToClusterTime(f.Now)-s.Table.Added(h).Millis() >= aloneOverdue
		return c.Is(table.FlagRepairing) || c.Tries() >= copiesOverdue || longAlone
	}
	return s.firstOf(h, have) == nodeset.Self
}

// countsAsOutdated reports whether a job needs this node's copy although that is outdated, or one of some nodes has missed news of it.
func (s *Shard) countsAsOutdated(h jobid.Handle, nodes nodeset.Set, f *Shortfall) bool {
	if !s.missedNews(h).And(nodes).Empty() {
		return true
	}
	return s.isOutdated(h) && s.needsCopies(h) && !s.suffice(h, s.Table.Confirmed(h).And(nodes).Without(nodeset.Self), f)
}

// CountMissingResults counts the finished jobs that lack copies, each at only one holder.
func (s *Shard) CountMissingResults(f *Shortfall, cursor *model.Cursor) {
	all := s.Table.Finished().Places()
	end := min(int(cursor.Position)+cursor.Budget, len(all))
	for _, job := range all[min(int(cursor.Position), end):end] {
		if job == nil {
			continue
		}
		have := job.Holders.And(f.Alive).With(nodeset.Self)
		if have.Len() < min(s.Table.ResultCopies(job), f.MaxCopies) && s.chooseByID(&job.ID, have) == nodeset.Self {
			f.Results++
		}
	}
	cursor.Position = int64(end)
	if end == len(all) {
		cursor.Finish()
	}
}

// CountMissingKeys counts the kept keys that lack copies. A key does not name its other keepers, so each of them counts it.
func (s *Shard) CountMissingKeys(f *Shortfall, cursor *model.Cursor) {
	from := f.nextKey
	f.nextKey = unique.Position{}
	more := false
	s.Table.Keys().KeptFrom(from, func(o *unique.Key) bool {
		if cursor.Budget == 0 {
			f.nextKey = o.Position()
			more = true
			return false
		}
		cursor.Budget--
		if needsKeepers(f.Now, o) && s.lacksKeepers(o, f.MaxCopies) {
			f.Keys++
		}
		return true
	})
	if !more {
		cursor.Finish()
	}
}

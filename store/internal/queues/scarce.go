package queues

import (
	"iter"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// A job is *scarce* if at most model.ScarceCopies members are known to hold it, whatever its REPLICATE says. The other nodes must know the
// queues of such jobs, because these may be missing from their answers while this node is down.

// ample stands for any number of copies that is not scarce.
const ample = model.ScarceCopies + 1

// scarceCounts has the number of jobs with each number of copies, from 1 on.
type scarceCounts [model.ScarceCopies]int32

// startCounting adds a new job to the counts.
func (s *Registry) startCounting(h jobid.Handle, j *table.Slot) {
	c := s.table.Copies(h)
	expected := 0
	if c != nil && c.Is(table.FlagSpreading) {
		expected = int(c.Sync())
	}
	s.countCopies(h, j, c, expected)
}

// ExpectCopies counts a job with at least n copies, until it has had so many. That is right while no client can miss the job: it is not
// confirmed yet, or the other nodes have it in the list from which it was moved. With 0, only the copies that exist count.
func (s *Registry) ExpectCopies(h jobid.Handle, n int) {
	s.countCopies(h, s.table.Slot(h), s.table.Copies(h), n)
}

// recountCopies is called when the holders of a job have changed.
func (s *Registry) recountCopies(h jobid.Handle, c *table.Copies) {
	switch counted := s.table.Counted(h); {
	case counted.Expected:
		s.countCopies(h, s.table.Slot(h), c, int(counted.Copies))
	case counted.Copies > 0:
		s.countCopies(h, s.table.Slot(h), c, 0)
	}
}

// stopCounting takes a job out of the counts, because it has ended.
func (s *Registry) stopCounting(h jobid.Handle, j *table.Slot) {
	counted := s.table.Counted(h)
	s.countScarce(j, counted.Copies, -1)
	*counted = table.CopyCount{}
}

// countCopies counts a job with the members that are known to hold it, or with the expected copies if those are more. c may be nil.
func (s *Registry) countCopies(h jobid.Handle, j *table.Slot, c *table.Copies, expected int) {
	var existing int
	switch {
	case j.State() == jobstate.Acked:
	case j.Retry() == 0, c == nil:
		existing = 1
	case planted.Is(planted.WantedCopies):
		existing = int(j.Repl())
	default:
		existing = max(1, s.table.NumConfirmed(h, c))
	}
	copies := uint8(min(max(existing, expected), ample))
	counted := s.table.Counted(h)
	counted.Expected = existing < int(copies)
	if copies != counted.Copies {
		s.countScarce(j, counted.Copies, -1)
		s.countScarce(j, copies, 1)
		counted.Copies = copies
	}
}

func (s *Registry) countScarce(j *table.Slot, copies uint8, n int32) {
	if i := copies - 1; i < model.ScarceCopies {
		s.queues[j.Queue()].scarce[i] += n
		s.scarce[i] += n
	}
}

// Scarce calls yield with the queues that have jobs with fewer than so many copies, until that returns false. It assumes that each job has
// lost a number of doubtful copies.
func (s *Registry) Scarce(below, doubtful int, yield func(wire.Scarce) bool) {
	for counted := 1; counted <= ample; counted++ {
		copies := uint8(max(1, counted-doubtful))
		if int(copies) >= below {
			return
		}
		for name := range s.queuesWith(counted) {
			if !yield(wire.Scarce{Queue: name, Copies: copies}) {
				return
			}
		}
		for name := range s.table.QueuesOfResults(counted) {
			if !yield(wire.Scarce{Queue: name, Copies: copies, Ended: true}) {
				return
			}
		}
	}
}

// queuesWith returns the queues that have jobs with so many copies. For ample, it returns all that have jobs.
func (s *Registry) queuesWith(copies int) iter.Seq[string] {
	includes := func(counts *scarceCounts) bool { return copies == ample || counts[copies-1] > 0 }
	return func(yield func(string) bool) {
		if !includes(&s.scarce) {
			return
		}
		for _, q := range s.queues {
			if q != nil && q.refs > 0 && includes(&q.scarce) && !yield(q.name) {
				return
			}
		}
	}
}

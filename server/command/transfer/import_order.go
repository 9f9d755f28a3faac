package transfer

import (
	"github.com/disqo/disqo/server/dump"
	"github.com/disqo/disqo/server/internal/fault"
)

// gaps keeps the jobs of one IMPORT from overtaking those that were refused. The client does the same between its calls.
type gaps struct {
	isOrdered func(queue []byte) bool
	errs      map[dump.Sequence]error // for the jobs behind a refused one
}

func (c *importCall) newGaps() gaps {
	return gaps{isOrdered: c.s.Node.Leader.IsOrdered, errs: map[dump.Sequence]error{}}
}

// note remembers a job if it was refused.
func (g gaps) note(it *importItem) {
	if it.outcome != dump.Refused {
		return
	}
	if sequence, ok := it.Sequence(g.isOrdered); ok && g.errs[sequence] == nil {
		g.errs[sequence] = fault.Reply(fault.Text(it.err) + dump.HeldBack)
	}
}

// holdBack refuses a job if it follows a refused one, and reports that.
func (g gaps) holdBack(it *importItem) bool {
	if len(g.errs) == 0 {
		return false
	}
	sequence, ok := it.Sequence(g.isOrdered)
	if !ok || g.errs[sequence] == nil {
		return false
	}
	it.refuse(g.errs[sequence])
	return true
}

// holdBackFollowers refuses the jobs that are still to be added, now or when the client sends them again, but follow a refused one.
func (c *importCall) holdBackFollowers(jobs []*importItem) {
	g := c.newGaps()
	for _, it := range jobs {
		g.note(it)
		if it.outcome == 0 || it.outcome == dump.Busy {
			g.holdBack(it)
		}
	}
}

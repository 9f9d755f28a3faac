package disque

import (
	"fmt"
	"io"

	"github.com/disqo/disqo/cmd/disqo/importer/disqueaof"
)

// Outcome counts the jobs of an import by what happened to them.
type Outcome struct {
	to       string
	progress string
	Put      int // put by this run
	before   int // put by earlier runs
	doubtful int // left out: RETRY 0, and sent by an earlier run without a reply
	expired  int // left out: the TTL ended during the import
	Left     int // still to be put
	Unknown  int // jobs among left that were sent without a reply
}

// skip returns the jobs that earlier runs did not put. It counts the others.
func (o *Outcome) skip(jobs []*disqueaof.Job, l *progressFile) []*disqueaof.Job {
	rest := make([]*disqueaof.Job, 0, len(jobs))
	for _, j := range jobs {
		switch put, known := l.past[j.ID]; {
		case put:
			o.before++
		case known:
			o.doubtful++
		default:
			rest = append(rest, j)
		}
	}
	return rest
}

// Print reports how many jobs were put and left out.
func (o *Outcome) Print(w io.Writer) {
	fmt.Fprintf(w, "%d jobs put into %s, with new ids: %s has the old and the new ones\n", o.Put, o.to, o.progress)
	if o.before > 0 {
		fmt.Fprintf(w, "%d jobs were put before\n", o.before)
	}
	if o.doubtful > 0 {
		fmt.Fprintf(w, "%d jobs left out: RETRY 0, and perhaps put before, when their answer was lost\n", o.doubtful)
	}
	if o.expired > 0 {
		fmt.Fprintf(w, "%d jobs left out: their TTL ended meanwhile\n", o.expired)
	}
}

// Advise explains how to continue an import that stopped.
func (o *Outcome) Advise(w io.Writer) {
	fmt.Fprintf(w, "%d jobs are not put yet. To go on, see to the cause and say the same with --resume.\n", o.Left)
	if o.Unknown > 0 {
		fmt.Fprintf(w, "Of these, %d were sent and not answered, and may be there: --resume puts them again, but those with RETRY 0\n", o.Unknown)
	}
}

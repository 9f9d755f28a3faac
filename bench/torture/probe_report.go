package torture

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// ProbeGap has the longest times in which a node completed no ADDJOB.
type ProbeGap struct {
	Node  int           `json:"node"`     // number from 1
	Added int           `json:"added"`    // jobs added during the fault
	Fault time.Duration `json:"fault_ns"` // longest time between two replies, until the end of the fault
	Heal  time.Duration `json:"heal_ns"`  // longest time between two replies after the fault, until the next one
}

// ProbeRound is the result of one fault.
type ProbeRound struct {
	Fault  string        `json:"fault"`
	Nodes  string        `json:"nodes"`   // the affected nodes, as numbers from 1
	Gaps   []ProbeGap    `json:"gaps"`    // of the running nodes
	Back   time.Duration `json:"back_ns"` // from the start of the killed nodes until they reply
	Copies []int         `json:"copies"`  // index n: number of jobs that n nodes know 5 s after the fault
}

// OK reports whether all gaps were short enough and all jobs have their copies.
func (r *ProbeRound) OK() bool {
	copies := 0
	for n, jobs := range r.Copies {
		if n < min(3, len(r.Copies)-1) {
			copies += jobs
		}
	}
	return copies == 0 && !slices.ContainsFunc(r.Gaps, func(g ProbeGap) bool { return max(g.Fault, g.Heal) > probeBound })
}

func (r *ProbeRound) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%-9s %-4s", r.Fault, r.Nodes)
	for _, g := range r.Gaps {
		fmt.Fprintf(&b, "  node %d: %.0f ms (heal %.0f ms), added %d", g.Node, milliseconds(g.Fault), milliseconds(g.Heal), g.Added)
	}
	fmt.Fprintf(&b, "  back %.0f ms  jobs by copies %v", milliseconds(r.Back), r.Copies)
	if !r.OK() {
		b.WriteString("  FAILED")
	}
	return b.String()
}

// ProbeReport is the result of ClusterProbe.
type ProbeReport struct {
	Seed   uint64       `json:"seed"`
	Nodes  int          `json:"nodes"`
	Rounds []ProbeRound `json:"rounds"`
	Kept   string       `json:"kept,omitempty"` // directory of the nodes, kept if something is wrong
}

// Err returns an error unless all rounds are OK.
func (r *ProbeReport) Err() error {
	for i := range r.Rounds {
		if !r.Rounds[i].OK() {
			return fmt.Errorf("a node took no ADDJOB for longer than %s, or copies are missing: %s; the nodes' files are in %s, the seed was %d",
				probeBound, &r.Rounds[i], r.Kept, r.Seed)
		}
	}
	return nil
}

func (r *ProbeReport) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d  nodes %d\n", r.Seed, r.Nodes)
	for i := range r.Rounds {
		fmt.Fprintln(&b, &r.Rounds[i])
	}
	return b.String()
}

package sim

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"
)

// Shrink removes steps from the plan of a failing simulation as long as it fails in the same way. It uses the ddmin
// algorithm (Zeller and Hildebrandt, TSE 2002). It stops when every remaining step is needed, or when timeout has
// passed. It returns the remaining steps.
func Shrink(o Options, timeout time.Duration) []int {
	whole := Run(o)
	if whole.Failure == nil {
		return o.Only
	}
	end := time.Now().Add(timeout)
	o.History = nil
	fails := func(only []int) bool {
		o.Only = only
		r := Run(o)
		return r.Failure != nil && r.Failure.Kind == whole.Failure.Kind
	}
	left := o.Only
	if left == nil {
		for i := range whole.Steps {
			left = append(left, i)
		}
	}
	for parts := 2; parts <= len(left) && time.Now().Before(end); {
		smaller := false
		for i := 0; i < parts && time.Now().Before(end); i++ {
			rest := slices.Delete(slices.Clone(left), i*len(left)/parts, (i+1)*len(left)/parts)
			if fails(rest) {
				left = rest
				smaller = true
				parts = max(2, parts-1)
				break
			}
		}
		if !smaller {
			if parts == len(left) {
				break
			}
			parts = min(2*parts, len(left))
		}
	}
	return left
}

// Explain writes a report about a failure: the seed, the commit, the few steps that cause it, the history of the job,
// and the command that repeats it. The search for these steps ends after timeout.
func Explain(w io.Writer, o Options, timeout time.Duration) {
	o.Only = Shrink(o, timeout)
	r := Run(o)
	if r.Failure == nil {
		explainComparison(w, o)
		return
	}
	fmt.Fprintf(w, "seed %d, commit %s: %v\n\n%d of %d steps:\n", o.Seed, Commit(), r.Failure, len(o.Only), r.Steps)
	plan := newSim(o).plan
	for _, i := range o.Only {
		fmt.Fprintf(w, "%6d  %v\n", i, plan[i])
	}
	repeat := fmt.Sprintf("go test -tags %s ./server/tests/sim -run '^TestSeed$' -v -sim.seed %d -sim.nodes %d -sim.time %v -sim.only %s",
		buildTags(), o.Seed, r.Nodes, o.span(), ranges(o.Only))
	if r.Failure.Job > 0 {
		fmt.Fprintf(w, "\nhistory of job %d:\n", r.Failure.Job)
		o.Job = r.Failure.Job
		o.History = w
		Run(o)
		repeat += fmt.Sprint(" -sim.job ", o.Job)
	}
	fmt.Fprintf(w, "\nrepeat with: %s\n", repeat)
}

// explainComparison repeats the comparison with one node, and prints its failure and how to reproduce it.
func explainComparison(w io.Writer, o Options) {
	failure := runComparison(o).Failure
	if failure == nil {
		fmt.Fprintf(w, "seed %d: no failure\n", o.Seed)
		return
	}
	fmt.Fprintf(w, "seed %d, commit %s: %v\n\n", o.Seed, Commit(), failure)
	fmt.Fprintf(w, "repeat with: go test -tags %s ./server/tests/sim -run TestOneNodeIsTheModel -sim.seed %d -sim.count 1 -sim.job -1\n", buildTags(), o.Seed)
}

// ranges writes ascending numbers in the form 1-3,7.
func ranges(list []int) string {
	var b strings.Builder
	for i := 0; i < len(list); {
		j := i
		for j+1 < len(list) && list[j+1] == list[j]+1 {
			j++
		}
		if i > 0 {
			b.WriteByte(',')
		}
		fmt.Fprint(&b, list[i])
		if j > i {
			fmt.Fprintf(&b, "-%d", list[j])
		}
		i = j + 1
	}
	return b.String()
}

// ParseSteps reads the steps that ranges wrote. If text is empty it returns nil, which means all steps.
func ParseSteps(text string) (list []int, err error) {
	if text == "" {
		return nil, nil
	}
	for part := range strings.SplitSeq(text, ",") {
		var from, to int
		if n, _ := fmt.Sscanf(part, "%d-%d", &from, &to); n == 1 {
			to = from
		} else if n == 0 || to < from {
			return nil, fmt.Errorf("%q is not a list of steps, for example 1-3,7", text)
		}
		for i := from; i <= to; i++ {
			list = append(list, i)
		}
	}
	return list, nil
}

// buildTags returns the tags with which this program was built, and integration, which some tests need.
func buildTags() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "-tags" {
				return "integration," + s.Value
			}
		}
	}
	return "integration"
}

// Commit returns the commit from which this program was built, or "unknown".
func Commit() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		revision := ""
		dirty := ""
		for _, s := range info.Settings {
			switch {
			case s.Key == "vcs.revision":
				revision = s.Value
			case s.Key == "vcs.modified" && s.Value == "true":
				dirty = "+"
			}
		}
		if revision != "" {
			return revision[:min(12, len(revision))] + dirty
		}
	}
	dir, _ := os.Getwd()
	for ; dir != "/" && dir != ""; dir = filepath.Dir(dir) { // "go test" does not record the commit
		head, err := os.ReadFile(filepath.Join(dir, ".git", "HEAD"))
		if err != nil {
			continue
		}
		text := strings.TrimSpace(string(head))
		if ref, ok := strings.CutPrefix(text, "ref: "); ok {
			if head, err = os.ReadFile(filepath.Join(dir, ".git", ref)); err != nil {
				break
			}
			text = strings.TrimSpace(string(head))
		}
		return text[:min(12, len(text))]
	}
	return "unknown"
}

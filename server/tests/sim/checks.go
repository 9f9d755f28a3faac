package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
)

// This file counts the checks and their exemptions. A check that is always skipped finds nothing, and these counts show it.

// excuse is an exemption: the name of a reason why a promise does not hold in one case. The empty string is no exemption.
type excuse string

// when returns the exemption if it applies, and none otherwise.
func (e excuse) when(applies bool) excuse {
	if applies {
		return e
	}
	return ""
}

// violates counts one check of a promise, and reports whether the promise is broken without an exemption. The caller fails
// then. The first exemption that is not empty skips the check. j is nil if the check is not about a job.
func (s *sim) violates(check string, j *job, broken bool, excuses ...excuse) bool {
	count := s.result.Checks.of(check)
	var why excuse
	for _, e := range excuses {
		if why == "" {
			why = e
		}
	}
	if j != nil {
		j.countCheck(count, why == "")
	}
	if why == "" {
		count.Made++
		return broken && (s.o.Check == "" || s.o.Check == check)
	}
	skips := count.Skipped[string(why)]
	skips.All++
	if broken {
		skips.Needed++
	}
	count.Skipped[string(why)] = skips
	return false
}

// jobCheck says that a check has concerned a job, and whether it was made each time.
type jobCheck struct {
	count   *CheckCount
	covered bool
}

// countCheck keeps the numbers of jobs in count up to date.
func (j *job) countCheck(count *CheckCount, made bool) {
	i := slices.IndexFunc(j.checks, func(c jobCheck) bool { return c.count == count })
	if i < 0 {
		i = len(j.checks)
		j.checks = append(j.checks, jobCheck{count, true})
		count.Jobs++
		count.Covered++
	}
	if !made && j.checks[i].covered {
		j.checks[i].covered = false
		count.Covered--
	}
}

// Checks has the counts of each check, by its name.
type Checks map[string]*CheckCount

// CheckCount says how often a check was made and skipped.
type CheckCount struct {
	Made    int
	Skipped map[string]Skips // by the name of the exemption
	Jobs    int              // jobs for which the check was made or skipped
	Covered int              // those for which it was never skipped
}

// Skips says how often an exemption has skipped a check.
type Skips struct {
	All    int
	Needed int // the check would have failed
}

// of returns the counts of a check, which it adds if they are missing.
func (c Checks) of(check string) *CheckCount {
	count := c[check]
	if count == nil {
		count = &CheckCount{Skipped: map[string]Skips{}}
		c[check] = count
	}
	return count
}

func (c Checks) add(other Checks) {
	for check, o := range other {
		count := c.of(check)
		count.Made += o.Made
		count.Jobs += o.Jobs
		count.Covered += o.Covered
		for why, skips := range o.Skipped {
			sum := count.Skipped[why]
			count.Skipped[why] = Skips{sum.All + skips.All, sum.Needed + skips.Needed}
		}
	}
}

// String returns a table with a row for each check and each of its exemptions.
func (c Checks) String() string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "check\tmade\tjobs\tcovered\texcuse\tskipped\twould have failed")
	for _, check := range slices.Sorted(maps.Keys(c)) {
		count := c[check]
		row := fmt.Sprintf("%s\t%d\t-\t-", check, count.Made)
		if count.Jobs > 0 {
			row = fmt.Sprintf("%s\t%d\t%d\t%.1f %%", check, count.Made, count.Jobs, 100*float64(count.Covered)/float64(count.Jobs))
		}
		if len(count.Skipped) == 0 {
			fmt.Fprintf(w, "%s\t-\t0\t0\n", row)
		}
		for _, why := range slices.Sorted(maps.Keys(count.Skipped)) {
			fmt.Fprintf(w, "%s\t%s\t%d\t%d\n", row, why, count.Skipped[why].All, count.Skipped[why].Needed)
			row = "\t\t\t"
		}
	}
	_ = w.Flush() // a strings.Builder does not fail
	return b.String()
}

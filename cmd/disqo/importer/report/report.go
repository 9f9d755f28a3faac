// Package report has what export and all importers show to the user: progress, warnings, and a summary of what was done, skipped and
// left behind.
package report

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// ErrInterrupted ends an import whose context is canceled.
var ErrInterrupted = errors.New("interrupted")

// QueuesMax limits the queues that an importer lists by name.
const QueuesMax = 50

const (
	examplesMax = 3
	// reasonsMax limits the lines of a summary. The broker's errors can have a name or a size, so each job may have its own.
	reasonsMax = 50
	// warningsMax limits the warnings that are remembered. Later ones may be printed more than once.
	warningsMax = 10_000
)

// Report is the output of one command. Only one goroutine may use it.
type Report struct {
	command        string
	dryRun         bool
	stdout, stderr io.Writer
	meter          *meter
	warned         map[string]bool

	done, skipped, failed tallies
}

// New returns the report of a command, such as "import". Progress and warnings go to stderr, and the rest to stdout.
func New(command string, dryRun bool, stdout, stderr io.Writer) *Report {
	return &Report{
		command: command, dryRun: dryRun, stdout: stdout, stderr: stderr,
		meter: newMeter(command, stderr, time.Now), warned: map[string]bool{},
	}
}

// Progress shows a percentage, followed by what. If total is 0, it shows done instead of the percentage.
func (r *Report) Progress(done, total int64, what string) { r.meter.show(done, total, what) }

// EndProgress removes the progress bar. Methods that print do that themselves.
func (r *Report) EndProgress() { r.meter.end() }

// Done counts things that were transferred. noun is a singular whose plural ends in "s".
func (r *Report) Done(noun string, n int64) { r.done.add(noun, "", "", n) }

// Skip counts things that were left out on purpose. example is printed as it is, and may be empty.
func (r *Report) Skip(noun, reason, example string, n int64) {
	if n > 0 {
		r.skipped.add(noun, reason, example, n)
	}
}

// Fail counts things that should have been transferred. It makes Finish return an error.
func (r *Report) Fail(noun, reason, example string, n int64) {
	if n > 0 {
		r.failed.add(noun, reason, example, n)
	}
}

// Line prints a line at once.
func (r *Report) Line(format string, args ...any) {
	r.meter.end()
	fmt.Fprintf(r.stdout, format+"\n", args...)
}

// Warn prints a warning at once, unless it has printed the same one before.
func (r *Report) Warn(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if r.warned[text] {
		return
	}
	if len(r.warned) < warningsMax {
		r.warned[text] = true
	}
	r.meter.end()
	fmt.Fprintf(r.stderr, "disqo: %s: warning: %s\n", r.command, text)
}

// Finish ends the progress display and prints what was counted. It returns an error if anything has failed.
func (r *Report) Finish() error {
	r.meter.end()
	switch {
	case len(r.done) == 0:
	case r.dryRun:
		r.Line("%v to %s; this dry run has changed nothing", r.done, r.command)
	default:
		r.Line("%v %sed", r.done, r.command)
	}
	for _, t := range r.skipped {
		r.Line("%v skipped: %s", t, t.explanation())
	}
	var sum tallies
	for _, t := range r.failed {
		r.Line("%v left behind: %s", t, t.explanation())
		sum.add(t.noun, "", "", t.n)
	}
	if len(sum) > 0 {
		return fmt.Errorf("%v left behind", sum)
	}
	return nil
}

// tally counts things of one kind that have the same reason.
type tally struct {
	noun, reason string
	n            int64
	examples     []string
}

func (t *tally) String() string {
	if t.n == 1 {
		return "1 " + t.noun
	}
	return fmt.Sprintf("%d %ss", t.n, t.noun)
}

func (t *tally) explanation() string {
	switch examples := strings.Join(t.examples, ", "); int64(len(t.examples)) {
	case 0:
		return t.reason
	case t.n:
		return t.reason + " (" + examples + ")"
	default:
		return t.reason + " (such as " + examples + ")"
	}
}

// tallies are in the order of their first use.
type tallies []*tally

func (ts *tallies) add(noun, reason, example string, n int64) {
	matches := func(t *tally) bool { return t.noun == noun && t.reason == reason }
	if len(*ts) >= reasonsMax && !slices.ContainsFunc(*ts, matches) {
		reason = "other reasons"
	}
	i := slices.IndexFunc(*ts, matches)
	if i < 0 {
		i = len(*ts)
		*ts = append(*ts, &tally{noun: noun, reason: reason})
	}
	t := (*ts)[i]
	t.n += n
	if example != "" && len(t.examples) < examplesMax && !slices.Contains(t.examples, example) {
		t.examples = append(t.examples, example)
	}
}

func (ts tallies) String() string {
	texts := make([]string, len(ts))
	for i, t := range ts {
		texts[i] = t.String()
	}
	return strings.Join(texts, ", ")
}

package client

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
)

// runOutcome says how one run of a job has ended, in metrics and in the log.
type runOutcome int

const (
	succeeded runOutcome = iota
	failed
	deferred
	interrupted
)

var outcomeNames = [...]string{succeeded: "done", failed: "failed", deferred: "postponed", interrupted: "interrupted"}

// durationBuckets are the upper bounds of the histogram, in seconds.
var durationBuckets = [...]float64{0.005, 0.025, 0.1, 0.5, 1, 5, 30, 120, 600, 3600}

// labels are bounded by the worker's queues and its registered tasks. They are valid UTF-8.
type labels struct{ queue, task string }

// tally counts the runs that have the same labels.
type tally struct {
	outcomes [len(outcomeNames)]uint64
	buckets  [len(durationBuckets) + 1]uint64 // each run is in one; the last has no bound
	seconds  float64
}

// count notes the outcome of a run. It is called once for each job that has started.
func (r *run) count(j *Job, o runOutcome, took time.Duration) {
	key := labels{queue: strings.ToValidUTF8(j.execution.queue, "\uFFFD")}
	if task := j.execution.task.Load(); task.registered {
		key.task = strings.ToValidUTF8(task.text, "\uFFFD")
	}
	r.activity.count(key, o, took.Seconds())
	if r.w.LogOutcomes {
		r.logFor(j).Info("disqo: a job has run", "try", j.Tries+1, "outcome", outcomeNames[o], "duration", took)
	}
}

func (a *activity) count(key labels, o runOutcome, seconds float64) {
	bucket, _ := slices.BinarySearch(durationBuckets[:], seconds)
	a.mu.Lock()
	defer a.mu.Unlock()
	t := a.tallies[key]
	if t == nil {
		t = &tally{}
		a.tallies[key] = t
	}
	t.outcomes[o]++
	t.buckets[bucket]++
	t.seconds += seconds
}

// copyTallies lets a slow reader hold no lock.
func (a *activity) copyTallies() map[labels]tally {
	a.mu.Lock()
	defer a.mu.Unlock()
	copied := make(map[labels]tally, len(a.tallies))
	for key, t := range a.tallies {
		copied[key] = *t
	}
	return copied
}

var labelEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

func (l labels) String() string {
	return fmt.Sprintf(`queue="%s",task="%s"`, labelEscapes.Replace(l.queue), labelEscapes.Replace(l.task))
}

func (l labels) compare(other labels) int {
	return cmp.Or(cmp.Compare(l.queue, other.queue), cmp.Compare(l.task, other.task))
}

// exposition builds the text format of Prometheus.
type exposition struct{ strings.Builder }

func (x *exposition) family(name, kind, help string) {
	fmt.Fprintf(x, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, kind)
}

func (x *exposition) gauge(name, help string, value any) {
	x.family(name, "gauge", help)
	fmt.Fprintf(x, "%s %v\n", name, value)
}

func (a *activity) writeMetrics(w io.Writer) {
	var x exposition
	x.gauges(a.look(nil))
	x.tallies(a.copyTallies())
	_, _ = io.WriteString(w, x.String()) // the reader has left
}

func (x *exposition) gauges(v view) {
	var longest time.Duration
	if len(v.busy) > 0 {
		longest = time.Since(v.busy[0].began)
	}
	x.gauge("disqo_worker_handlers", "How many jobs the worker can run at once.", v.handlers)
	x.gauge("disqo_worker_handlers_busy", "Handlers that run a job, including the stuck ones.", len(v.busy))
	x.gauge("disqo_worker_handlers_stuck", "Handlers that still run 5 seconds after their time limit.", len(v.stuck()))
	x.gauge("disqo_worker_longest_run_seconds", "The age of the oldest running handler, or 0.", longest.Seconds())
}

func (x *exposition) tallies(tallies map[labels]tally) {
	const (
		total    = "disqo_worker_tasks_total"
		duration = "disqo_worker_task_duration_seconds"
	)
	keys := slices.SortedFunc(maps.Keys(tallies), labels.compare)
	x.family(total, "counter", "Runs of tasks and plain jobs, by their outcome.")
	for _, key := range keys {
		for o, runs := range tallies[key].outcomes {
			fmt.Fprintf(x, "%s{%s,outcome=\"%s\"} %d\n", total, key, outcomeNames[o], runs)
		}
	}
	x.family(duration, "histogram", "How long the runs of tasks and plain jobs took.")
	for _, key := range keys {
		t := tallies[key]
		var runs uint64
		for i, bound := range durationBuckets {
			runs += t.buckets[i]
			fmt.Fprintf(x, "%s_bucket{%s,le=\"%v\"} %d\n", duration, key, bound, runs)
		}
		runs += t.buckets[len(durationBuckets)]
		fmt.Fprintf(x, "%s_bucket{%s,le=\"+Inf\"} %d\n", duration, key, runs)
		fmt.Fprintf(x, "%s_sum{%s} %v\n", duration, key, t.seconds)
		fmt.Fprintf(x, "%s_count{%s} %d\n", duration, key, runs)
	}
}

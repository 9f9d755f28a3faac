package disqotest

import (
	"cmp"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/disqo/disqo/client/task"
)

// Job is an enqueued task with arguments of type A.
type Job[A any] struct {
	Args     A
	Queue    string
	Delay    time.Duration // from when it was enqueued, in whole seconds; also for task.At
	Key      string        // of task.Unique or task.Replace
	Group    string
	Priority uint32 // 1024 by default
	Headers  map[string]string
}

// Jobs returns a task's jobs that wait or run, the oldest first. It includes delayed jobs, and those of EnqueueTx. The tasks of a batch
// become jobs only when a worker has begun the batch.
func Jobs[A any](t testing.TB, b *Broker, which *task.Task[A]) (all []Job[A]) {
	t.Helper()
	c := b.connect()
	defer c.Close()
	jobs, err := unfinished(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	slices.SortFunc(jobs, func(a, b job) int { return cmp.Compare(a.created, b.created) })
	for _, j := range jobs {
		var m task.Message
		if json.Unmarshal([]byte(j.body), &m) != nil || m.Task != which.Name() {
			continue
		}
		found := Job[A]{Queue: j.queue, Delay: j.delay, Key: j.key, Group: j.group, Priority: j.priority, Headers: m.Headers}
		if err := json.Unmarshal(m.Args, &found.Args); len(m.Args) > 0 && err != nil {
			t.Fatalf("cannot read the arguments of task %q: %v", m.Task, err)
		}
		all = append(all, found)
	}
	return all
}

// Enqueued is like [Jobs], but returns only the arguments.
func Enqueued[A any](t testing.TB, b *Broker, which *task.Task[A]) (all []A) {
	t.Helper()
	for _, j := range Jobs(t, b, which) {
		all = append(all, j.Args)
	}
	return all
}

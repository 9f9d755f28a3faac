//go:build integration

package disque

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"
)

// job is what a test knows about a job that it added.
type job struct {
	id, queue, body string
	at              int            // the node where it was added
	shown           map[string]any // what SHOW returned there directly after that; nil: nothing
	holders         []string       // IDs in nodes-delivered
}

// add adds a job. ms is the timeout of ADDJOB.
func (u *unit) add(i int, queue, body string, ms int, options ...string) job {
	u.t.Helper()
	args := append([]string{"ADDJOB", queue, body, strconv.Itoa(ms)}, options...)
	j := job{id: u.do(i, args...).(string), queue: queue, body: body, at: i}
	require.Regexp(u.t, `^D-`+u.ids[i][:8]+`-[A-Za-z0-9+/]{24}-[0-9a-f]{4}$`, j.id, "%q", args)
	u.refresh(&j)
	return j
}

// addHere is add for a job of which node i must keep a copy.
func (u *unit) addHere(i int, queue, body string, ms int, options ...string) job {
	u.t.Helper()
	j := u.add(i, queue, body, ms, options...)
	u.must(j, j.shown != nil, "node %d to have a copy of %s, added with %q", i, j.id, options)
	return j
}

// refresh runs SHOW again, at the node where the job was added.
func (u *unit) refresh(j *job) {
	u.t.Helper()
	j.holders = nil
	j.shown = u.show(j.at, j.id)
	if j.shown != nil {
		for _, id := range j.shown["nodes-delivered"].([]any) {
			j.holders = append(j.holders, id.(string))
		}
	}
}

// show returns the reply to SHOW, or nil if the node does not know the job.
func (u *unit) show(i int, id string) map[string]any {
	u.t.Helper()
	list, ok := u.do(i, "SHOW", id).([]any)
	if !ok {
		return nil
	}
	return pairs(list)
}

// pairs turns a list of keys and values into a map.
func pairs(list []any) map[string]any {
	m := make(map[string]any, len(list)/2)
	for pair := range slices.Chunk(list, 2) {
		m[pair[0].(string)] = pair[1]
	}
	return m
}

// nodesWith returns the running nodes that have a copy of the job in one of these states. Without states, any state
// counts.
func (u *unit) nodesWith(j job, states ...string) (which []int) {
	u.t.Helper()
	for i, n := range u.nodes {
		if !n.alive() {
			continue
		}
		shown := u.show(i, j.id)
		if shown != nil && (len(states) == 0 || slices.Contains(states, shown["state"].(string))) {
			which = append(which, i)
		}
	}
	return which
}

// copies returns how many holders of the job have a copy in one of these states.
func (u *unit) copies(j job, states ...string) (n int) {
	u.t.Helper()
	for _, i := range u.nodesWith(j, states...) {
		if slices.Contains(j.holders, u.ids[i]) {
			n++
		}
	}
	return n
}

// addNotEverywhere adds jobs until one of them is missing at some node. It returns this job and this node. A node can
// make more copies than the client wanted if another node replies late.
func (u *unit) addNotEverywhere(options ...string) (job, int) {
	u.t.Helper()
	const tries = 20
	var j job
	for range tries {
		j = u.addHere(0, u.queue(), "myjob", 5000, options...)
		has := u.nodesWith(j)
		for i := range u.nodes {
			if !slices.Contains(has, i) {
				return j, i
			}
		}
	}
	u.fail(j, "added %d jobs with %q, and all nodes have copies of all of them", tries, options)
	return j, 0
}

// waitGone waits until no running node knows the job.
func (u *unit) waitGone(j job) {
	u.t.Helper()
	u.eventually(j, "no node has a copy of the job", func() bool { return len(u.nodesWith(j)) == 0 })
}

// get fetches one job and returns its elements, or nil if no job came in time.
func (u *unit) get(i int, queue string, options ...string) []any {
	u.t.Helper()
	args := append([]string{"GETJOB"}, options...)
	if !slices.Contains(options, "TIMEOUT") {
		args = append(args, "TIMEOUT", "20000")
	}
	jobs, ok := u.do(i, append(args, "FROM", queue)...).([]any)
	if !ok {
		return nil
	}
	require.Len(u.t, jobs, 1)
	return jobs[0].([]any)
}

// receive fetches a job, and checks that it is this one.
func (u *unit) receive(i int, j job) {
	u.t.Helper()
	got := u.get(i, j.queue)
	if !slices.Equal(got, []any{j.queue, j.id, j.body}) {
		u.fail(j, "GETJOB at node %d returned %q, not %q", i, got, []string{j.queue, j.id, j.body})
	}
}

// describe returns what a node knows about a job. Without a job it returns what the node knows about the others.
func (u *unit) describe(i int, j job) string {
	switch n := u.nodes[i]; {
	case !n.alive():
		return "not running"
	case n.crashed():
		return "crashed"
	case j.id == "":
		return fmt.Sprintf("%q", u.try(i, "CLUSTER", "NODES"))
	}
	list, ok := u.try(i, "SHOW", j.id).([]any)
	if !ok {
		return "does not know " + j.id
	}
	var text strings.Builder
	for pair := range slices.Chunk(list, 2) {
		value := pair[1]
		if ids, ok := value.([]any); ok {
			value = u.numbers(ids)
		}
		fmt.Fprintf(&text, "%s=%v ", pair[0], value)
	}
	return text.String()
}

// numbers translates IDs of nodes to their numbers.
func (u *unit) numbers(ids []any) (numbers []string) {
	for _, id := range ids {
		if at := slices.Index(u.ids, id.(string)); at >= 0 {
			numbers = append(numbers, strconv.Itoa(at))
		} else {
			numbers = append(numbers, id.(string))
		}
	}
	return numbers
}

package sim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/model"
)

// predecessorStates has the commands that bring the job with the ID %s into each state.
var predecessorStates = map[string][]string{
	"queued":    nil,
	"delayed":   nil, // by its own option
	"leased":    {"GETJOB FROM q"},
	"retrying":  {"GETJOB FROM q", "NACK %s DELAY 4"},
	"set aside": {"DEQUEUE %s"},
	"dead":      {"BURY %s"},
	"finished":  {"GETJOB FROM q", "ACKJOB %s"},
}

func init() {
	for state := range predecessorStates {
		strikeOperations["two replace a job that is "+state] = func(r *trial) { r.replaceTwice(state) }
	}
	for name, calls := range bursts {
		strikeOperations[name] = func(r *trial) { require.NoError(r.t, r.replaceInBurst(calls)) }
	}
}

// Two producers replace one job at the same time, and only the second one repeats its command. A fault may leave several jobs, but one of
// the new ones runs. Without a fault, no other job does.
func (r *trial) replaceTwice(state string) {
	add := strings.Fields("ADDJOB q old 0 RETRY 5 UNIQUE key")
	if state == "delayed" {
		add = append(add, "DELAY", "5")
	}
	old, _ := r.repeat(atLeader, add...)
	for _, command := range predecessorStates[state] {
		r.repeat(atLeader, strings.Fields(strings.Replace(command, "%s", old, 1))...)
	}
	r.arm()
	first := r.nodes[atFollower].connect()
	first.send("ADDJOB q first 1000 UNIQUE key REPLACE")
	second, at := r.repeat(atOtherFollower, strings.Fields("ADDJOB q second 1000 UNIQUE key REPLACE")...)
	mayReplyLate := r.fault == "freeze" && at == r.nodes[r.victim] // the commands overlap, so either may be the later one
	firstMayFollow := len(first.replies) == 0 || mayReplyLate
	r.heal()
	first.hangUp()
	r.repeat(atLeader, "KICK", "q", "COUNT", "10", "CLUSTER")
	finished := r.finishJobs()
	fresh := slices.DeleteFunc(slices.Clone(finished), func(id string) bool { return id == old })
	require.NotEmpty(r.t, fresh, "neither new job runs")
	if r.after == 0 {
		require.Len(r.t, finished, 1)
	}
	if firstIsOver := !firstMayFollow && !isError(first.replies[0]); firstIsOver {
		require.Contains(r.t, finished, second, "the latest job is lost")
	}
}

// burstCall is an ADDJOB REPLACE in a pipeline. Its body is its index.
type burstCall struct{ timeout, sync int }

// bursts has pipelines whose calls share turns. In the second one, a fault can end the short timeout or fail SYNC 3, while another call
// waits for that job.
var bursts = map[string][]burstCall{
	"a burst replaces a job":              {{1000, 2}, {1000, 2}, {1000, 2}, {1000, 2}},
	"a burst with other options replaces": {{20_000, 2}, {500, 2}, {20_000, 3}, {20_000, 2}, {20_000, 3}},
}

// replaceInBurst sends a pipeline that replaces one job. When a call gets an ID, its body or a later one has the copies that the call has
// asked for. The last confirmed body runs, or a later one. Without a fault, only the last body does. The error is about the copies.
func (r *trial) replaceInBurst(calls []burstCall) (broken error) {
	r.repeat(atLeader, strings.Fields("ADDJOB q -1 0 RETRY 5 UNIQUE key")...)
	r.arm()
	c := r.nodes[atFollower].connect()
	for i, call := range calls {
		c.send(fmt.Sprintf("ADDJOB q %d %d RETRY 5 UNIQUE key REPLACE REPLICATE 3 SYNC %d", i, call.timeout, call.sync))
	}
	held := map[*proc]int{} // the latest body that each node has had, because a later call or a fault may take it away
	confirmed := -1
	seen := 0
	answered := r.waitUntil(minute, func() bool {
		r.noteBodies(held)
		for ; seen < len(c.replies); seen++ {
			if isError(c.replies[seen]) {
				continue
			}
			confirmed = seen
			if copies := countFrom(held, seen); copies < calls[seen].sync {
				broken = fmt.Errorf("call %d is confirmed with too few copies: %d", seen, copies)
			}
		}
		return seen == len(calls) || c.ended()
	})
	require.True(r.t, answered, "only these replies have come: %q", c.replies)
	c.hangUp()
	r.heal()
	clear(held)
	r.noteBodies(held)
	finished := r.finishJobs()
	if r.after == 0 {
		require.False(r.t, slices.ContainsFunc(c.replies, isError), c.replies)
		require.Equal(r.t, c.replies[len(calls)-1:], finished)
	}
	require.NotEmpty(r.t, finished)
	require.NotZero(r.t, countFrom(held, confirmed), "body %d is confirmed, but only earlier ones are left", confirmed)
	return broken
}

// noteBodies raises the number of each node to the highest body that it holds.
func (r *trial) noteBodies(held map[*proc]int) {
	for _, p := range r.nodes {
		if !p.alive {
			continue
		}
		p.node.Shards.ScanJobs(0, -1, nil, func(j *model.Job) bool {
			body, err := strconv.Atoi(string(j.Body))
			if latest, known := held[p]; err == nil && j.State != model.Acked && (!known || body > latest) {
				held[p] = body
			}
			return true
		})
	}
}

// countFrom returns how many nodes have a body, or a later one.
func countFrom(held map[*proc]int, body int) (nodes int) {
	for _, latest := range held {
		if latest >= body {
			nodes++
		}
	}
	return nodes
}

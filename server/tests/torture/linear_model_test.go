//go:build linux && torture

package torture

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/seed"
)

// outcome is a command together with the kind of its reply.
type outcome uint8

const (
	added    outcome = iota // ADDJOB: an ID
	rejected                // ADDJOB: an error, because the queue is paused
	got                     // GETJOB: a job
	nothing                 // GETJOB NOHANG: no job
	waited                  // GETJOB TIMEOUT: no job in time
	length                  // QLEN
	deleted                 // DELJOB
	dequeued                // DEQUEUE
	enqueued                // ENQUEUE
	paused                  // PAUSE in|out|all|none
	asked                   // PAUSE state
	outcomes
)

var outcomeNames = [outcomes]string{"added", "rejected", "got", "nothing", "waited", "length", "deleted", "dequeued", "enqueued", "paused", "asked"}

// event is a command on a queue, with its reply.
type event struct {
	what outcome
	job  int // the job that was added, delivered or named
	n    int // the number in the reply, or the new pause state
}

func (a event) String() string {
	switch a.what {
	case added, rejected, got:
		return fmt.Sprintf("%s %d", outcomeNames[a.what], a.job)
	case deleted, dequeued, enqueued:
		return fmt.Sprintf("%s %d: %d", outcomeNames[a.what], a.job, a.n)
	case length:
		return fmt.Sprintf("length %d", a.n)
	case paused, asked:
		return outcomeNames[a.what] + " " + pauses[a.n]
	}
	return outcomeNames[a.what]
}

// pauses are the names of the four combinations of in and out.
var pauses = []string{"none", "in", "out", "all"}

const pauseIn, pauseOut = 1, 2

// queueState is the state of a queue in the model. It has the jobs in the order in which they were added, two bytes
// each. Those that DEQUEUE took out have the flag dequeuedFlag.
type queueState struct {
	jobs  string
	pause int
}

const dequeuedFlag = 1 << 15

func (l queueState) at(i int) int { return int(l.jobs[i])<<8 | int(l.jobs[i+1]) }

// find returns the position of a job, or -1.
func (l queueState) find(job int) int {
	for i := 0; i < len(l.jobs); i += 2 {
		if l.at(i) == job {
			return i
		}
	}
	return -1
}

// queued returns how many jobs are queued, and the position of the first one or -1.
func (l queueState) queued() (n, first int) {
	first = -1
	for i := len(l.jobs) - 2; i >= 0; i -= 2 {
		if l.at(i) < dequeuedFlag {
			n++
			first = i
		}
	}
	return n, first
}

// change replaces the job at i with other jobs, or with none.
func (l queueState) change(i int, jobs ...int) queueState {
	b := []byte(l.jobs[:i])
	for _, job := range jobs {
		b = binary.BigEndian.AppendUint16(b, uint16(job))
	}
	if i < len(l.jobs) {
		b = append(b, l.jobs[i+2:]...)
	}
	l.jobs = string(b)
	return l
}

// next returns the state after a command, and whether the command can have this reply now.
func (l queueState) next(a event) (queueState, bool) {
	n, first := l.queued()
	switch a.what {
	case added:
		return l.change(len(l.jobs), a.job), l.pause&pauseIn == 0
	case rejected:
		return l, l.pause&pauseIn != 0
	case got:
		if l.pause&pauseOut == 0 && n > 0 && l.at(first) == a.job {
			return l.change(first), true
		}
		return l, false
	case nothing, waited: // a GETJOB that times out has found nothing at its start
		return l, l.pause&pauseOut != 0 || n == 0
	case length:
		return l, a.n == n
	case deleted: // this works for delivered jobs too, and no job is deleted twice
		if i := max(l.find(a.job), l.find(a.job|dequeuedFlag)); i >= 0 {
			l = l.change(i)
		}
		return l, a.n == 1
	case dequeued:
		if i := l.find(a.job); i >= 0 {
			return l.change(i, a.job|dequeuedFlag), a.n == 1
		}
		return l, a.n == 0
	case enqueued: // it returns to its old position
		if i := l.find(a.job | dequeuedFlag); i >= 0 {
			return l.change(i, a.job), a.n == 1
		}
		return l, a.n == 0
	case paused:
		l.pause = a.n
		return l, true
	case asked:
		return l, a.n == l.pause
	}
	return l, false
}

// porcupineModel returns the model of a queue of at-most-once jobs: first in, first out.
//
// If jobs are added at the same time, their order is only known when they are delivered. In a long queue the checker
// would try all orders of all jobs. To prevent this, the model excludes orders that are impossible: a job is not
// delivered while an earlier one is in the queue.
func porcupineModel(history []porcupine.Operation) porcupine.Model {
	delivered := map[int]interval{}
	lives := map[int][]interval{}
	for _, op := range history {
		if a := op.Input.(event); a.what == got {
			delivered[a.job] = interval{op.Call, op.Return}
		}
	}
	for _, op := range history { // only the client that added a job uses it in other commands
		switch a := op.Input.(event); {
		case a.what == added, a.what == enqueued && a.n == 1:
			life := interval{op.Return, math.MaxInt64}
			if a.what == added {
				life.from = -1 // jobs behind it were added later
			}
			if d, ok := delivered[a.job]; ok {
				life.to = d.from
			}
			lives[a.job] = append(lives[a.job], life)
		case a.what == deleted, a.what == dequeued && a.n == 1:
			if n := len(lives[a.job]); n > 0 {
				last := &lives[a.job][n-1]
				last.to = min(last.to, op.Call)
			}
		}
	}
	// behind reports whether a job can be behind another one.
	behind := func(job, other int) bool {
		d, ok := delivered[job]
		return !ok || !slices.ContainsFunc(lives[other], func(life interval) bool { return life.from < d.from && d.to < life.to })
	}
	return porcupine.Model{
		Init: func() any { return queueState{} },
		Step: func(state, input, _ any) (bool, any) {
			l := state.(queueState)
			a := input.(event)
			if a.what == added {
				for i := 0; i < len(l.jobs); i += 2 {
					if !behind(a.job, l.at(i)&^dequeuedFlag) {
						return false, nil
					}
				}
			}
			l, ok := l.next(a)
			return ok, l
		},
	}
}

// interval is a period in which something was true, or may have been.
type interval struct{ from, to int64 }

// checkHistory checks the history of a queue, and explains what is wrong with it.
func checkHistory(history []porcupine.Operation) (porcupine.CheckResult, string) {
	m := porcupineModel(history)
	result := porcupine.CheckOperationsTimeout(m, history, linearLimit)
	if result != porcupine.Illegal {
		return result, "the checker did not finish: make the histories shorter"
	}
	_, info := porcupine.CheckOperationsVerbose(m, history, linearLimit)
	var best []int
	for _, part := range info.PartialLinearizations()[0] {
		if len(part) > len(best) {
			best = part
		}
	}
	var b strings.Builder
	show := func(op porcupine.Operation) {
		fmt.Fprintf(&b, "\t%d to %d µs, client %d: %v\n", op.Call/1000, op.Return/1000, op.ClientId, op.Input)
	}
	fmt.Fprintf(&b, "%d of %d commands have a valid order; the last of them:\n", len(best), len(history))
	done := map[int]bool{}
	for i, id := range best {
		done[id] = true
		if i >= len(best)-20 {
			show(history[id])
		}
	}
	b.WriteString("but none of these can be the next one:\n")
	left := 0
	for id, op := range history { // in the order of their calls
		if !done[id] && left < 20 {
			left++
			show(op)
		}
	}
	return result, b.String()
}

// at returns a command with its times.
func at(call, ret int64, a event) porcupine.Operation {
	return porcupine.Operation{Input: a, Call: call, Return: ret}
}

// sequence returns a history in which the commands do not overlap.
func sequence(acts ...event) (history []porcupine.Operation) {
	for i, a := range acts {
		history = append(history, at(int64(10*i), int64(10*i+5), a))
	}
	return history
}

// The checker accepts correct histories, and rejects wrong ones.
func TestCheckHistory(t *testing.T) {
	add := func(job int) event { return event{what: added, job: job} }
	get := func(job int) event { return event{what: got, job: job} }
	del := func(job int) event { return event{what: deleted, job: job, n: 1} }
	deq := func(job, n int) event { return event{what: dequeued, job: job, n: n} }
	enq := func(job, n int) event { return event{what: enqueued, job: job, n: n} }
	count := func(n int) event { return event{what: length, n: n} }
	pause := func(n int) event { return event{what: paused, n: n} }
	none := event{what: nothing}
	inVain := event{what: waited}
	no := event{what: rejected, job: 9}
	type history = []porcupine.Operation
	for name, h := range map[string]history{
		"in order":                         sequence(add(1), add(2), count(2), get(1), get(2), none, count(0)),
		"queued again at its old position": sequence(add(1), add(2), deq(1, 1), deq(1, 0), count(1), enq(1, 1), enq(1, 0), get(1), get(2), enq(2, 0)),
		"deleted":                          sequence(add(1), add(2), del(1), get(2), del(2), none),
		"paused":                           sequence(pause(pauseIn), no, none, pause(pauseOut), add(1), none, inVain, count(1), pause(0), get(1), none),
		"added at the same time":           {at(0, 10, add(1)), at(5, 15, add(2)), at(20, 30, get(2)), at(40, 50, get(1))},
		"got at the same time":             {at(0, 10, add(1)), at(20, 30, add(2)), at(40, 60, get(2)), at(50, 70, get(1))},
		"waited for":                       {at(0, 100, get(1)), at(50, 60, add(1)), at(70, 80, none)},
		"added, but not as yet":            {at(0, 100, add(1)), at(10, 20, none), at(30, 40, get(1)), at(50, 60, none)},
		"timed out before the job":         {at(0, 100, inVain), at(20, 30, add(1)), at(200, 210, get(1))},
		"paused at the same time":          {at(0, 50, pause(pauseOut)), at(10, 60, pause(0)), at(20, 30, add(1)), at(70, 80, none)},
		"dequeued and got, or not":         {at(0, 10, add(1)), at(15, 30, deq(1, 0)), at(20, 40, get(1))},
		"another job was first while it was dequeued": {at(0, 10, add(1)), at(11, 12, add(2)), at(15, 30, deq(1, 1)), at(20, 40, get(2)), at(25, 45, enq(1, 1)), at(50, 60, get(1))},
	} {
		result, why := checkHistory(h)
		require.Equal(t, porcupine.Ok, result, "%s: %s", name, why)
	}
	for name, h := range map[string]history{
		"twice":                           sequence(add(1), get(1), get(1)),
		"twice, at the same time":         {at(0, 10, add(1)), at(5, 30, get(1)), at(6, 31, get(1))},
		"out of order":                    sequence(add(1), add(2), get(2), get(1)),
		"lost":                            sequence(add(1), add(2), get(2), none),
		"never added":                     sequence(add(1), get(2)),
		"before it was added":             sequence(get(1), add(1)),
		"empty with a job":                sequence(add(1), none, get(1)),
		"waited with a job":               {at(0, 10, add(1)), at(15, 40, inVain), at(45, 50, get(1))},
		"miscounted":                      sequence(add(1), count(0), get(1)),
		"deleted and delivered":           sequence(add(1), del(1), get(1)),
		"dequeued and delivered":          sequence(add(1), deq(1, 1), get(1)),
		"dequeued after delivery":         sequence(add(1), get(1), deq(1, 1)),
		"delivered again":                 sequence(add(1), get(1), enq(1, 1), get(1)),
		"queued again at the end":         sequence(add(1), add(2), deq(1, 1), enq(1, 1), get(2), get(1)),
		"delivered while paused":          sequence(add(1), pause(pauseOut), get(1)),
		"added while paused":              sequence(pause(pauseIn), add(1)),
		"rejected for no reason":          sequence(add(1), no),
		"wrong pause state":               sequence(pause(pauseIn), event{what: asked, n: pauseOut}),
		"another job was first too early": {at(0, 10, add(1)), at(11, 12, add(2)), at(15, 30, get(2)), at(35, 60, get(1))},
		"two orders at once":              {at(0, 10, add(1)), at(0, 10, add(2)), at(0, 10, add(3)), at(20, 30, get(2)), at(40, 50, get(1)), at(60, 70, get(1))},
		"empty although there is a job":   {at(0, 10, add(1)), at(15, 20, none), at(18, 30, none), at(25, 40, get(1))},
	} {
		result, why := checkHistory(h)
		require.Equal(t, porcupine.Illegal, result, name)
		require.Contains(t, why, "but none of these can be the next one:\n\t", name)
	}
}

// The checker finds a single wrong reply among a thousand.
func TestCheckHistoryFindsOneWrongReply(t *testing.T) {
	p := start(t)
	rng := seed.Rand(t)
	tried := 0
	for _, history := range record(t, p.Addr, 0, rng.Uint64()) {
		// These jobs were only added and delivered. They are in the order of their delivery.
		var plain []int
		addedAt := map[int]porcupine.Operation{}
		named := map[int]bool{}
		for _, op := range history {
			switch a := op.Input.(event); a.what {
			case added:
				addedAt[a.job] = op
			case deleted, dequeued:
				named[a.job] = true
			}
		}
		for i, op := range history {
			if a := op.Input.(event); a.what == got && !named[a.job] {
				plain = append(plain, i)
			}
		}
		job := func(i int) int { return history[i].Input.(event).job }
		i := rng.IntN(len(plain) - 1)
		j := i + 1
		for ; j < len(plain) && (history[plain[i]].Return >= history[plain[j]].Call ||
			addedAt[job(plain[i])].Return >= addedAt[job(plain[j])].Call); j++ {
		}
		if j == len(plain) {
			continue
		}
		tried++
		first := plain[i]
		second := plain[j]
		for name, change := range map[string]map[int]event{
			"twice":   {second: {what: got, job: job(first)}},
			"swapped": {first: {what: got, job: job(second)}, second: {what: got, job: job(first)}},
			"empty":   {first: {what: nothing}},
		} {
			wrong := slices.Clone(history)
			for k, a := range change {
				wrong[k].Input = a
			}
			result, _ := checkHistory(wrong)
			require.Equal(t, porcupine.Illegal, result, "%s: %v and %v", name, history[first], history[second])
		}
	}
	require.NotZero(t, tried)
}

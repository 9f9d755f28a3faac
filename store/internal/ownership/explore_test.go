package ownership

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/unit"
)

// An exploration tries everything that can happen to one job on three nodes, and checks each state (explore_checks_test.go). It begins
// at an opening, and ends when the nodes have nothing left to do. Besides its bounds, it assumes:
//
//   - The job is at-least-once, and all three nodes hold it. Its queue has no pause, no limits and no leader.
//   - A link keeps the order of its messages, and delivers each within a tick.
//   - A killed node loses nothing that it has logged, and the others notice its end within verdictWithin.
//   - The nodes of a cut notice it at the same time, or never.

// opening is a state from which an exploration begins. Its script brings the job there.
type opening struct {
	name    string
	delayed bool
	script  []string
}

// settles is a line of a script: all messages arrive.
const settles = "all settles"

var openings = []opening{
	{name: "queued"},
	{name: "delayed", delayed: true},
	{name: "leased", script: []string{"A delivers", settles}},
	{name: "given back", script: []string{"A delivers", "A runs NACK", settles}},
	justDelivered,
	movedAround,
}

// justDelivered gives the job to a consumer of B, before C has heard of the handover.
var justDelivered = opening{name: "just delivered", script: []string{"A hands over to B", "B receives from A", "B delivers"}}

// movedAround leaves the job at A, with a number that is high, but below ClientWeight.
var movedAround = opening{name: "moved around", script: []string{
	"A hands over to B", settles, "B hands over to C", settles, "C hands over to A", settles,
}}

// movedQuickly does the same, but C has heard nothing of it.
var movedQuickly = opening{name: "moved quickly", script: []string{
	"A hands over to B", "B receives from A", "B hands over to A", "A receives from B",
	"A hands over to B", "B receives from A", "B hands over to A", "A receives from B",
}}

// bounds limit an exploration. Within them, it tries each order of messages, timers, commands and the steps of the fault.
type bounds struct {
	fault         fault
	commands      uint8
	lateTicks     uint8 // how often time may pass while messages are on their way
	onlyHandovers bool  // no other command is given
}

func (b bounds) String() string {
	return fmt.Sprintf("%s,commands=%d,late=%d", [...]string{"no fault", "loss", "restart", "cut"}[b.fault], b.commands, b.lateTicks)
}

// chance has the random choices that stay the same during an exploration, for A, B and C.
type chance struct {
	ties    [3]byte // the highest wins
	jitters [3]unit.Millis
}

// chances has each order of winning ties. C always succeeds before B.
var chances = []chance{
	{ties: [3]byte{1, 2, 3}},
	{ties: [3]byte{1, 3, 2}},
	{ties: [3]byte{2, 1, 3}, jitters: [3]unit.Millis{tick, -tick, 0}},
	{ties: [3]byte{2, 3, 1}, jitters: [3]unit.Millis{0, tick, -tick}},
	{ties: [3]byte{3, 1, 2}, jitters: [3]unit.Millis{-MaxJitter, 0, tick}},
	{ties: [3]byte{3, 2, 1}},
}

// exploration is one search.
type exploration struct {
	bounds
	opening opening
	lucks   [3]luck
}

func newExploration(o opening, b bounds, c chance) *exploration {
	e := &exploration{bounds: b, opening: o}
	for i := range e.lucks {
		e.lucks[i].jitter = c.jitters[i]
		for number := range e.lucks[i].ids {
			node := (i + number) % 3
			id := &e.lucks[i].ids[number]
			id[0] = c.ties[node]
			id[12] = c.ties[node] ^ byte(node) // so the rank as a successor does not depend on the ties
		}
	}
	return e
}

// begin returns the first state: A has added the job, B and C hold copies, and the script has run.
func (e *exploration) begin() *world {
	w := &world{commands: unlimited, lateTicks: unlimited, hasDelay: e.opening.delayed}
	for i := range w.nodes {
		a := actor{&w.nodes[i], w, &e.lucks[i], i}
		a.Knowledge = OfOwnJob(jobstate.Delayed)
		switch {
		case i == 0 && w.hasDelay:
			a.state = jobstate.Delayed
			a.due = now + backOffTime
		case i == 0:
			a.state = jobstate.Delayed
			a.enqueue(ByTimer)
		case w.hasDelay:
			a.state = jobstate.CopyDelayed
			a.due = now + backOffTime + retry + a.luck.jitter
		default:
			a.state = jobstate.CopyQueued
			a.due = now + retry + a.luck.jitter
		}
		if i != 0 {
			a.OnCopy(a.numberOf(0), 0, true)
		}
		a.log()
	}
	for _, line := range e.opening.script {
		e.play(w, line)
	}
	w.commands = e.commands
	w.fault = e.fault
	w.lateTicks = e.lateTicks
	return w
}

func (e *exploration) play(w *world, line string) {
	if line != settles {
		steps := w.steps(nil)
		w.apply(steps[slices.IndexFunc(steps, func(s step) bool { return s.String() == line })], &e.lucks)
		return
	}
	for w.nextDeadline().left() <= tick {
		steps := w.steps(nil)
		w.apply(steps[slices.IndexFunc(steps, func(s step) bool { return s.kind != refuses && s.kind <= timePasses })], &e.lucks)
	}
}

// visit says how a state was first reached.
type visit struct {
	parent int32
	step   step
}

// run visits all states, those with the shortest history first. An error has that history.
func (e *exploration) run() (states int, err error) {
	type open struct {
		world
		visit int32
	}
	seen := map[uint64]struct{}{}
	visits := []visit{{}}
	level := []open{{world: *e.begin()}}
	var next []open
	var steps []step
	var w world
	for depth := 0; len(level) > 0; depth++ {
		if depth == depthMax {
			return len(visits), e.explain(errRestless, visits, level[0].visit)
		}
		for i := range level {
			steps = level[i].steps(steps[:0])
			for _, s := range steps {
				if e.onlyHandovers && s.isCommand() && s.kind != handsOver {
					continue
				}
				w = level[i].world
				w.apply(s, &e.lucks)
				w.notePatience()
				w.forgetHistory()
				hash := w.hash()
				if _, ok := seen[hash]; ok {
					continue
				}
				seen[hash] = struct{}{}
				visits = append(visits, visit{level[i].visit, s})
				if err := w.check(); err != nil {
					return len(visits), e.explain(err, visits, int32(len(visits)-1))
				}
				next = append(next, open{w, int32(len(visits) - 1)})
			}
		}
		level, next = next, level[:0]
	}
	return len(visits), nil
}

// explain adds to an error the steps that lead to it.
func (e *exploration) explain(err error, visits []visit, last int32) error {
	var path []step
	for v := last; v != 0; v = visits[v].parent {
		path = append(path, visits[v].step)
	}
	var text strings.Builder
	w := e.begin()
	elapsed := unit.Millis(0)
	for _, s := range slices.Backward(path) {
		what := s.String()
		switch s.kind {
		case timePasses:
			elapsed += w.nextDeadline().left()
		case receives:
			what += ": " + w.network[w.head(int(s.peer), int(s.node))].String()
		}
		w.apply(s, &e.lucks)
		if s.kind != timePasses {
			fmt.Fprintf(&text, "\n%6d ms  %-52s %s", elapsed, what, actor{node: &w.nodes[s.node], index: int(s.node)})
		}
	}
	return fmt.Errorf("%w:%s\n%6d ms", err, text.String(), elapsed)
}

func (a actor) String() string {
	if a.down {
		return ""
	}
	phases := [...]string{"Waiting", "Resting", "InLineToAdopt", "AskedToAdopt", "InLine", "AskedOwner", "Yielding", "AskedAll", "NeedNotAsk"}
	return fmt.Sprintf("%v, owner %c #%d, %s, due in %d", a.state, nodeName(a.indexOf(a.owner)), a.number, phases[a.phase], a.due-now)
}

// exploreAll runs the explorations for each combination, and logs the number of states.
func exploreAll(t *testing.T, some []bounds, openings []opening, chances []chance) {
	var total atomic.Int64
	t.Cleanup(func() { t.Logf("%d states", total.Load()) })
	for _, b := range some {
		for _, o := range openings {
			t.Run(fmt.Sprintf("%v/%s", b, o.name), func(t *testing.T) {
				t.Parallel()
				for _, c := range chances {
					states, err := newExploration(o, b, c).run()
					require.NoError(t, err, "%+v", c)
					total.Add(int64(states))
				}
			})
		}
	}
}

// TestExploreLong goes further.
func TestExplore(t *testing.T) {
	t.Parallel()
	exploreAll(t, []bounds{
		{fault: noFault, commands: 3, lateTicks: unlimited},
		{fault: loss, commands: 1, lateTicks: unlimited},
		{fault: restart},
		{fault: cut},
	}, openings, chances[:1])
}

func TestWorldHasNoPadding(t *testing.T) {
	t.Parallel()
	require.EqualValues(t, unsafe.Sizeof(world{}), binary.Size(world{}))
	require.Zero(t, unsafe.Sizeof(world{})%8)
}

//go:build integration

package released

import (
	"testing"

	"github.com/disqo/disqo/server/tests/servertest"
)

// mixedCase is something that a client does at the first of three nodes, and that another node must see. begin gets the
// running nodes and prepares it. Each step but check may be nil.
type mixedCase struct {
	name  string
	begin func(t *testing.T, nodes []*servertest.Client) mixedSteps
	// Any node that knows the outcome passes it on, and keeps it in its log.
	relayed bool
}

type mixedSteps struct {
	act    func(t *testing.T, origin *servertest.Client)
	check  func(t *testing.T, origin, other *servertest.Client) // may be repeated; origin is nil if only a relay runs
	finish func(t *testing.T, nodes []*servertest.Client)       // the last node has not the version of the first
}

// inBothDirections runs a test twice: once with the release in the role of the origin, and once with this version.
func inBothDirections(t *testing.T, test func(t *testing.T, origin, other string)) {
	old := releasedBinary(t)
	today := servertest.Binary(t)
	t.Run("from the release", func(t *testing.T) { t.Parallel(); test(t, old, today) })
	t.Run("from today", func(t *testing.T) { t.Parallel(); test(t, today, old) })
}

// What a client does at one node counts at the nodes of the other version.
func TestMixedCluster(t *testing.T) {
	t.Parallel()
	inBothDirections(t, checkMixedCases)
}

func checkMixedCases(t *testing.T, origin, other string) {
	nodes := startCluster(t, withLogAndTubes, origin, other, other)
	r := beginCases(t, nodes, mixedCases)
	r.act(t)
	r.check(t, nodes[0], nodes[1])
	r.check(t, nodes[0], nodes[2])
	r.finish(t)
}

// A node that was down meanwhile catches up from nodes of the other version.
func TestMixedClusterCatchesUp(t *testing.T) {
	t.Parallel()
	inBothDirections(t, func(t *testing.T, origin, other string) {
		nodes := startCluster(t, withLogAndTubes, origin, origin, other)
		r := beginCases(t, nodes, mixedCases)
		nodes[2].Kill()
		r.act(t)
		nodes[2].start(t, other)
		nodes.awaitLinks(t)
		r.check(t, nodes[0], nodes[2])
		r.finish(t)
	})
}

// Pauses, purges, schedules and settings reach a node that was down, although the node that got the commands is gone. The relay
// hears of them with one version, and passes them on with the other one, from its log.
func TestMixedClusterRelays(t *testing.T) {
	t.Parallel()
	var relayed []mixedCase
	for _, c := range mixedCases {
		if c.relayed {
			relayed = append(relayed, c)
		}
	}
	inBothDirections(t, func(t *testing.T, origin, other string) {
		nodes := startCluster(t, withLogAndTubes, origin, other, other)
		r := beginCases(t, nodes, relayed)
		nodes[2].Kill()
		r.act(t)
		r.check(t, nodes[0], nodes[1])
		nodes[0].Kill()
		nodes[1].restart(t, origin)
		r.check(t, nil, nodes[1])
		nodes[2].start(t, other)
		r.check(t, nil, nodes[2])
	})
}

// mixedRun takes several cases through their steps, in one cluster. Each step of a case is a subtest.
type mixedRun struct {
	nodes cluster
	cases []mixedCase
	steps map[string]mixedSteps // by the name of the case; a case is removed when it fails
}

func beginCases(t *testing.T, nodes cluster, cases []mixedCase) *mixedRun {
	r := &mixedRun{nodes, cases, map[string]mixedSteps{}}
	for _, c := range cases {
		t.Run(c.name+" begins", func(t *testing.T) { r.steps[c.name] = c.begin(t, nodes.dial(t)) })
	}
	return r
}

func (r *mixedRun) each(t *testing.T, step string, run func(*testing.T, mixedSteps)) {
	for _, c := range r.cases {
		if steps, ok := r.steps[c.name]; ok && !t.Run(c.name+" "+step, func(t *testing.T) { run(t, steps) }) {
			delete(r.steps, c.name)
		}
	}
}

func (r *mixedRun) act(t *testing.T) {
	r.each(t, "acts", func(t *testing.T, s mixedSteps) {
		if s.act != nil {
			s.act(t, r.nodes[0].dial(t))
		}
	})
}

func (r *mixedRun) check(t *testing.T, origin, other *node) {
	r.each(t, "is seen", func(t *testing.T, s mixedSteps) {
		var from *servertest.Client
		if origin != nil {
			from = origin.dial(t)
		}
		s.check(t, from, other.dial(t))
	})
}

func (r *mixedRun) finish(t *testing.T) {
	r.each(t, "ends", func(t *testing.T, s mixedSteps) {
		if s.finish != nil {
			s.finish(t, r.nodes.dial(t))
		}
	})
}

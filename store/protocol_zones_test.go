package store

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// zonedMesh is a mesh whose nodes have zones.
type zonedMesh struct {
	*mesh
	zones string // a letter for each node; "-": it has no zone
}

func newZonedMesh(t *testing.T, zones string) *zonedMesh {
	m := &zonedMesh{mesh: newMesh(t, len(zones))}
	m.setZones(zones)
	return m
}

// zonesFor returns the zones as one of the nodes numbers them.
func zonesFor(zones string, self int) (list Zones) {
	for _, name := range "abcd" {
		var zone nodeset.Set
		for i, z := range zones {
			if number, _ := (meshIndex{self: self}).Number(nodeset.ID{19: byte(i)}); z == name {
				zone = zone.With(number)
			}
		}
		if !zone.Empty() {
			list = append(list, zone)
		}
	}
	return list
}

func (m *zonedMesh) setZones(zones string) {
	m.zones = zones
	for _, n := range m.nodes {
		n.s.view.Zones = zonesFor(zones, n.num)
	}
}

// placement returns the zone of each living copy of a job, sorted.
func (m *zonedMesh) placement(id jobid.ID) string {
	var zones []byte
	for i, state := range m.states(id) {
		if state == "active" || state == "queued" {
			zones = append(zones, m.zones[i])
		}
	}
	slices.Sort(zones)
	return string(zones)
}

func (m *zonedMesh) requirePlacement(ids []jobid.ID, allowed ...string) {
	m.t.Helper()
	for _, id := range ids {
		require.Contains(m.t, allowed, m.placement(id), "%q", m.states(id))
	}
}

// addAtEach adds jobs to all living nodes in turn.
func (m *zonedMesh) addAtEach(count, repl int) (ids []jobid.ID) {
	for i := 0; len(ids) < count; i++ {
		if n := m.nodes[i%len(m.nodes)]; n.alive {
			id, _ := n.add(m.spec(fmt.Sprint("q", i), "b", repl, 2, 300))
			ids = append(ids, id)
		}
	}
	m.pass(100)
	return ids
}

func TestMissingZones(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		zones        string // capitals and "+" hold the job, the others could
		copies, want int
	}{
		{"+---", 3, 0}, {"AAAa", 3, 0}, {"AAAb", 3, 1}, {"AABb", 3, 0}, {"AABc", 3, 1}, {"ABc", 2, 0}, {"AAAbcd", 3, 2}, {"Ab", 1, 0},
		{"+++a", 3, 0}, {"AAA-", 3, 1}, {"AAB-", 3, 0}, {"AA+bc", 3, 1},
	} {
		var have, able nodeset.Set
		for i, z := range c.zones {
			if able = able.With(uint16(i)); strings.ContainsRune("ABC+", z) {
				have = have.With(uint16(i))
			}
		}
		require.Equal(t, c.want, zonesFor(strings.ToLower(c.zones), 0).missing(have, c.copies, able), "%+v", c)
	}
}

func TestNewJobsSpanZones(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		zones   string
		repl    int
		allowed []string
	}{
		{"aaabbb", 2, []string{"ab"}},
		{"aaabbb", 3, []string{"aab", "abb"}},
		{"aaaabc", 3, []string{"abc"}},
		{"aabbcc", 2, []string{"ab", "ac", "bc"}},
		{"aaaa", 3, []string{"aaa"}},
		{"aaa--", 2, []string{"--", "-a"}},
	} {
		m := newZonedMesh(t, c.zones)
		ids := m.addAtEach(30, c.repl)
		m.run(10_000)
		m.requirePlacement(ids, c.allowed...)
		require.Equal(t, len(ids)*(c.repl-1), m.sent[wire.KindReplJob], c.zones)
	}
}

// The other zone is slow. The producer waits for it, and no further node of its own zone is asked.
func TestAnswerWaitsForAnotherZone(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*Spec){
		"ADDJOB":   func(*Spec) {},
		"push":     func(sp *Spec) { sp.Side, sp.TTL = Left, Forever },
		"external": func(sp *Spec) { sp.External = true },
	} {
		m := newZonedMesh(t, "aaaaab")
		m.extraDelay = map[[2]int]int64{{0, 5}: 700}
		sp := m.spec("q", "b", 3, 2, 300)
		change(sp)
		id, _ := m.nodes[0].add(sp)
		m.pass(700)
		require.NotContains(t, m.nodes[0].added, id, name)
		m.pass(10)
		require.Equal(t, map[jobid.ID]error{id: nil}, m.nodes[0].added, name)
		require.Equal(t, "aab", m.placement(id), name)
	}
}

// A node of the other zone refuses or is silent. Another node of that zone replaces it.
func TestReplacementStaysInTheZone(t *testing.T) {
	t.Parallel()
	for _, silent := range []bool{false, true} {
		m := newZonedMesh(t, "aaaabb")
		m.nodes[4].full, m.cutLinks[[2]int{0, 4}] = true, silent
		for range 10 {
			id, _ := m.nodes[0].add(m.spec("q", "b", 2, 2, 300))
			m.pass(2000)
			require.Contains(t, m.nodes[0].added, id)
			require.Equal(t, "ab", m.placement(id))
		}
	}
}

// A zone fails or refuses while a producer waits for it. The job is accepted, and spread when the zone takes copies again.
func TestJobsAreAcceptedWithoutAZone(t *testing.T) {
	t.Parallel()
	for _, fails := range []bool{false, true} {
		for _, external := range []bool{false, true} {
			m := newZonedMesh(t, "aaaabb")
			m.nodes[4].full, m.nodes[5].full = !fails, !fails
			var ids []jobid.ID
			for range 10 {
				sp := m.spec("q", "b", 3, 2, 300)
				sp.External = external
				id, _ := m.nodes[0].add(sp)
				ids = append(ids, id)
			}
			if fails {
				m.fail(4, 5)
			}
			m.run(200)
			for _, id := range ids {
				require.Contains(t, m.nodes[0].added, id)
				require.NoError(t, m.nodes[0].added[id])
			}
			m.run(40_000)
			if !fails { // holders count on the copy of a failed node until it is lost or back
				m.requirePlacement(ids, "aaa")
				require.Equal(t, len(ids), m.tooFew())
			}

			if m.nodes[4].full, m.nodes[5].full = false, false; fails {
				m.connect(4, 5)
			}
			m.run(2 * repairMax)
			m.requirePlacement(ids, "aab", "abb")
			require.Zero(t, m.tooFew())
		}
	}
}

func TestLostCopyIsReplacedInItsZone(t *testing.T) {
	t.Parallel()
	m := newZonedMesh(t, "aaabbcc")
	ids := m.addAtEach(40, 3)
	m.lose(6)
	m.run(5000)
	m.requirePlacement(ids, "abc")
	m.connect(6)
	m.run(5000)
	for _, id := range ids {
		require.Equal(t, "abc", m.placement(id))
		require.Equal(t, 1, m.countInState(id, "queued"))
	}
}

// A zone is lost, and the other one replaces its copies. It returns, with or without its jobs. No job has fewer copies at any
// moment, or leaves a zone.
func TestLostZoneReturns(t *testing.T) {
	t.Parallel()
	for _, empty := range []bool{false, true} {
		m := newZonedMesh(t, "aaaabbb")
		ids := m.addAtEach(42, 3)
		m.kill(4, 5, 6)
		m.run(3000)
		m.lose(4, 5, 6)
		m.run(5000)
		m.requirePlacement(ids, "aaa")
		require.Zero(t, m.tooFew())
		if empty {
			for _, n := range m.nodes[4:] {
				n.start()
			}
			m.setZones(m.zones)
		}
		m.connect(4, 5, 6)
		spread := map[jobid.ID]bool{}
		for range 300 {
			m.run(1)
			for _, id := range ids {
				zones := m.placement(id)
				require.GreaterOrEqual(t, len(zones), 3)
				require.Contains(t, zones, "a")
				require.False(t, spread[id] && !strings.Contains(zones, "b"))
				spread[id] = strings.Contains(zones, "b")
			}
		}
		m.run(10_000)
		m.requirePlacement(ids, "aab", "abb")
		require.Zero(t, m.tooFew())
	}
}

// SURPLUS from a node that knows no zones does not remove the only copy of a zone. Another holder drops its copy.
func TestSurplusKeepsTheOnlyCopyOfAZone(t *testing.T) {
	t.Parallel()
	m := newZonedMesh(t, "aab")
	ids := m.addMany(20, 3, 300)
	for _, id := range ids {
		for _, n := range m.nodes {
			n.s.slots.get(n.s.index.Find(&id)).repl = 2
		}
		n := m.nodes[1]
		n.apply(func(s *Shard) {
			s.send(nodeset.Of(2), &wire.Surplus{ID: id, Holders: nodeset.Of(nodeset.Self, 1)}, &n.fx)
		})
	}
	m.run(1000)
	m.requirePlacement(ids, "ab", "aab")
}

// Nodes with jobs restart, and have zones then. The jobs spread, and stay in their queues.
func TestJobsSpreadToNewZones(t *testing.T) {
	t.Parallel()
	m := newZonedMesh(t, "------")
	ids := m.addAtEach(60, 3)
	m.restartAll(m.saveLogs(), 0, 1, 2, 3, 4, 5)
	m.setZones("aabbcc")
	m.run(10_000)
	m.requirePlacement(ids, "abc")
	for _, id := range ids {
		require.Equal(t, 1, m.countInState(id, "queued"))
	}
	require.Zero(t, m.tooFew())
	clear(m.sent)
	m.run(2 * repairMax)
	require.Empty(t, m.sent)
}

func TestLeavingNodeKeepsItsZone(t *testing.T) {
	t.Parallel()
	m := newZonedMesh(t, "aaaabb")
	ids := m.addAtEach(30, 2)
	n := m.nodes[5]
	n.s.view.Leaving = true
	m.updateViews()
	n.apply(func(s *Shard) { s.Drain(m.now, 0, 1<<20, &n.fx) })
	m.pass(100)
	require.Zero(t, n.s.Jobs())
	m.requirePlacement(ids, "ab")
}

// A repair ends at a node that has begun to stop. The others do not know that yet, and must not rely on its copy.
func TestStoppingNodeTrimsNoCopies(t *testing.T) {
	t.Parallel()
	for stops, copies := range map[bool]int{false: 2, true: 3} {
		m := newZonedMesh(t, "abc")
		n := m.nodes[0]
		id, _ := n.add(m.spec("q", "b", 3, 3, 300))
		m.pass(5)
		for _, holder := range m.nodes {
			holder.s.slots.get(holder.s.index.Find(&id)).repl = 2
		}
		n.s.view.Leaving = stops
		n.apply(func(s *Shard) { s.trimCopies(s.index.Find(&id), &n.fx) })
		m.pass(5)
		require.Len(t, m.placement(id), copies)
	}
}

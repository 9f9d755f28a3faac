package protocol_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// zonedMesh is a mesh whose nodes have zones.
type zonedMesh struct {
	*storetest.Mesh
	zones string // a letter for each node; "-": it has no zone
}

func newZonedMesh(t *testing.T, zones string) *zonedMesh {
	m := &zonedMesh{Mesh: storetest.NewMesh(t, len(zones))}
	m.setZones(zones)
	return m
}

// zonesFor returns the zones as one of the nodes numbers them.
func zonesFor(zones string, self int) (list model.Zones) {
	for _, name := range "abcd" {
		var zone nodeset.Set
		for i, z := range zones {
			if number, _ := (storetest.MeshIndex{Self: self}).Number(nodeset.ID{19: byte(i)}); z == name {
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
	for _, n := range m.Nodes {
		n.S.Table.View().Zones = zonesFor(zones, n.Num)
	}
}

// placement returns the zone of each living copy of a job, sorted.
func (m *zonedMesh) placement(id jobid.ID) string {
	var zones []byte
	for i, state := range m.States(id) {
		if state == "active" || state == "queued" {
			zones = append(zones, m.zones[i])
		}
	}
	slices.Sort(zones)
	return string(zones)
}

func (m *zonedMesh) requirePlacement(ids []jobid.ID, allowed ...string) {
	m.T.Helper()
	for _, id := range ids {
		require.Contains(m.T, allowed, m.placement(id), "%q", m.States(id))
	}
}

// addAtEach adds jobs to all living nodes in turn.
func (m *zonedMesh) addAtEach(count, repl int) (ids []jobid.ID) {
	for i := 0; len(ids) < count; i++ {
		if n := m.Nodes[i%len(m.Nodes)]; n.Alive {
			id, _ := n.Add(m.Spec(fmt.Sprint("q", i), "b", repl, 2, 300))
			ids = append(ids, id)
		}
	}
	m.Pass(100)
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
			able = able.With(nodeset.Node(i))
			if strings.ContainsRune("ABC+", z) {
				have = have.With(nodeset.Node(i))
			}
		}
		require.Equal(t, c.want, zonesFor(strings.ToLower(c.zones), 0).Missing(have, c.copies, able), "%+v", c)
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
		m.Run(10_000)
		m.requirePlacement(ids, c.allowed...)
		require.Equal(t, len(ids)*(c.repl-1), m.Sent[wire.KindReplJob], c.zones)
	}
}

// The other zone is slow. The producer waits for it, and no further node of its own zone is asked.
func TestAnswerWaitsForAnotherZone(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*model.Spec){
		"ADDJOB": func(*model.Spec) {},
		"push": func(sp *model.Spec) {
			sp.Side = model.Left
			sp.TTL = model.Forever
		},
		"external": func(sp *model.Spec) { sp.External = true },
	} {
		m := newZonedMesh(t, "aaaaab")
		m.ExtraDelay = map[[2]int]unit.Millis{{0, 5}: 700}
		sp := m.Spec("q", "b", 3, 2, 300)
		change(sp)
		id, _ := m.Nodes[0].Add(sp)
		m.Pass(700)
		require.NotContains(t, m.Nodes[0].Added, id, name)
		m.Pass(10)
		require.Equal(t, map[jobid.ID]error{id: nil}, m.Nodes[0].Added, name)
		require.Equal(t, "aab", m.placement(id), name)
	}
}

// A node of the other zone refuses or is silent. Another node of that zone replaces it.
func TestReplacementStaysInTheZone(t *testing.T) {
	t.Parallel()
	for _, silent := range []bool{false, true} {
		m := newZonedMesh(t, "aaaabb")
		m.Nodes[4].Full = true
		m.CutLinks[[2]int{0, 4}] = silent
		for range 10 {
			id, _ := m.Nodes[0].Add(m.Spec("q", "b", 2, 2, 300))
			m.Pass(2000)
			require.Contains(t, m.Nodes[0].Added, id)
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
			m.Nodes[4].Full = !fails
			m.Nodes[5].Full = !fails
			var ids []jobid.ID
			for range 10 {
				sp := m.Spec("q", "b", 3, 2, 300)
				sp.External = external
				id, _ := m.Nodes[0].Add(sp)
				ids = append(ids, id)
			}
			if fails {
				m.Fail(4, 5)
			}
			m.Run(200)
			for _, id := range ids {
				require.Contains(t, m.Nodes[0].Added, id)
				require.NoError(t, m.Nodes[0].Added[id])
			}
			m.Run(40_000)
			if !fails { // holders count on the copy of a failed node until it is lost or back
				m.requirePlacement(ids, "aaa")
				require.Equal(t, len(ids), m.TooFew())
			}

			m.Nodes[4].Full = false
			m.Nodes[5].Full = false
			if fails {
				m.Connect(4, 5)
			}
			m.Run(2 * protocol.RepairMax)
			m.requirePlacement(ids, "aab", "abb")
			require.Zero(t, m.TooFew())
		}
	}
}

func TestLostCopyIsReplacedInItsZone(t *testing.T) {
	t.Parallel()
	m := newZonedMesh(t, "aaabbcc")
	ids := m.addAtEach(40, 3)
	m.Lose(6)
	m.Run(5000)
	m.requirePlacement(ids, "abc")
	m.Connect(6)
	m.Run(5000)
	for _, id := range ids {
		require.Equal(t, "abc", m.placement(id))
		require.Equal(t, 1, m.CountInState(id, "queued"))
	}
}

// A zone is lost, and the other one replaces its copies. It returns, with or without its jobs. No job has fewer copies at any
// moment, or leaves a zone.
func TestLostZoneReturns(t *testing.T) {
	t.Parallel()
	for _, empty := range []bool{false, true} {
		m := newZonedMesh(t, "aaaabbb")
		ids := m.addAtEach(42, 3)
		m.Kill(4, 5, 6)
		m.Run(3000)
		m.Lose(4, 5, 6)
		m.Run(5000)
		m.requirePlacement(ids, "aaa")
		require.Zero(t, m.TooFew())
		if empty {
			for _, n := range m.Nodes[4:] {
				n.Start()
			}
			m.setZones(m.zones)
		}
		m.Connect(4, 5, 6)
		spread := map[jobid.ID]bool{}
		for range 300 {
			m.Run(1)
			for _, id := range ids {
				zones := m.placement(id)
				require.GreaterOrEqual(t, len(zones), 3)
				require.Contains(t, zones, "a")
				require.False(t, spread[id] && !strings.Contains(zones, "b"))
				spread[id] = strings.Contains(zones, "b")
			}
		}
		m.Run(10_000)
		m.requirePlacement(ids, "aab", "abb")
		require.Zero(t, m.TooFew())
	}
}

// SURPLUS from a node that knows no zones does not remove the only copy of a zone. Another holder drops its copy.
func TestSurplusKeepsTheOnlyCopyOfAZone(t *testing.T) {
	t.Parallel()
	m := newZonedMesh(t, "aab")
	ids := m.AddMany(20, 3, 300)
	for _, id := range ids {
		for _, n := range m.Nodes {
			n.S.Table.SetRepl(n.S.Table.Handle(&id), 2)
		}
		n := m.Nodes[1]
		n.Apply(func(s *protocol.Shard) {
			protocol.Send(s, nodeset.Of(2), &wire.Surplus{ID: id, Holders: nodeset.Of(nodeset.Self, 1)}, &n.Fx)
		})
	}
	m.Run(1000)
	m.requirePlacement(ids, "ab", "aab")
}

// Nodes with jobs restart, and have zones then. The jobs spread, and stay in their queues.
func TestJobsSpreadToNewZones(t *testing.T) {
	t.Parallel()
	m := newZonedMesh(t, "------")
	ids := m.addAtEach(60, 3)
	m.RestartAll(m.SaveLogs(), 0, 1, 2, 3, 4, 5)
	m.setZones("aabbcc")
	m.Run(10_000)
	m.requirePlacement(ids, "abc")
	for _, id := range ids {
		require.Equal(t, 1, m.CountInState(id, "queued"))
	}
	require.Zero(t, m.TooFew())
	clear(m.Sent)
	m.Run(2 * protocol.RepairMax)
	require.Empty(t, m.Sent)
}

func TestLeavingNodeKeepsItsZone(t *testing.T) {
	t.Parallel()
	m := newZonedMesh(t, "aaaabb")
	ids := m.addAtEach(30, 2)
	n := m.Nodes[5]
	n.S.Table.View().Departure = model.Leaves
	m.UpdateViews()
	n.Apply(func(s *protocol.Shard) { s.Leaving.Drain(m.Now, model.WholeWalk(), &n.Fx) })
	m.Pass(100)
	require.Zero(t, n.S.Jobs())
	m.requirePlacement(ids, "ab")
}

// A repair ends at a node that has begun to stop. The others do not know that yet, and must not rely on its copy.
func TestStoppingNodeTrimsNoCopies(t *testing.T) {
	t.Parallel()
	for stops, copies := range map[bool]int{false: 2, true: 3} {
		m := newZonedMesh(t, "abc")
		n := m.Nodes[0]
		id, _ := n.Add(m.Spec("q", "b", 3, 3, 300))
		m.Pass(5)
		for _, holder := range m.Nodes {
			holder.S.Table.SetRepl(holder.S.Table.Handle(&id), 2)
		}
		if stops {
			n.S.Table.View().Departure = model.Leaves
		}
		n.Apply(func(s *protocol.Shard) { protocol.TrimCopies(s, s.Table.Handle(&id), &n.Fx) })
		m.Pass(5)
		require.Len(t, m.placement(id), copies)
	}
}

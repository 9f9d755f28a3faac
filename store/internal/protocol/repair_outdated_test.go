package protocol_test

import (
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// shortfallOf returns the sums of what the living nodes count.
func shortfallOf(m *storetest.Mesh) (tooFew, outdated int) {
	for _, n := range m.Nodes {
		if n.Alive {
			f := protocol.Shortfall{Alive: n.S.Table.View().Reachable, MaxCopies: math.MaxInt, Now: m.Now}
			n.S.CountMissing(&f, model.WholeWalk())
			tooFew += f.Jobs
			outdated += f.Outdated
		}
	}
	return tooFew, outdated
}

func countWithBody(n *storetest.Node, ids []jobid.ID, body string) (jobs int) {
	for i := range ids {
		if j, ok := n.S.Queues.Get(&ids[i]); ok && string(j.Body) == body {
			jobs++
		}
	}
	return jobs
}

// Two nodes have the bodies, but only one sends each. Exactly one node counts each job that is left.
func TestOutdatedCopiesAreRenewedAtTheRateOfTheRepair(t *testing.T) {
	t.Parallel()
	const jobs = 100
	body := strings.Repeat("s", 10_000)
	m := storetest.NewMesh(t, 3)
	m.RepairBytes = 10 * 10_000
	var ids []jobid.ID
	for range jobs {
		id, _ := m.Nodes[0].Add(m.Spec("q", "old", 3, 3, 300))
		ids = append(ids, id)
	}
	m.Pass(10)
	require.Len(t, m.Nodes[0].Fetch("q", jobs), jobs)
	m.Fail(2)
	for _, id := range ids {
		require.True(t, m.Nodes[0].Nack(id, &protocol.Refusal{Body: []byte(body)}))
	}
	m.Pass(10)
	m.Connect(2)
	tooFew, _ := shortfallOf(m)
	require.GreaterOrEqual(t, tooFew, jobs, "before the revisions are compared")

	for renewed := 0; renewed < jobs; {
		m.Run(100)
		m.Pass(10)
		before := renewed
		renewed = countWithBody(m.Nodes[2], ids, body)
		require.Equal(t, before+10, renewed)
		tooFew, outdated := shortfallOf(m)
		require.Equal(t, []int{jobs - renewed, jobs - renewed}, []int{tooFew, outdated})
	}
	m.Run(20_000)
	for _, n := range m.Nodes {
		require.Zero(t, n.S.OutdatedCopies())
		require.False(t, n.S.Repair.IsBusy())
	}
}

// A holder has refused a body for lack of disk space or memory, so its copy does not count until it has room again.
func TestRefusedBodyIsNoCopy(t *testing.T) {
	t.Parallel()
	for name, setFull := range map[string]func(n *storetest.Node, full bool){
		"disk": func(n *storetest.Node, full bool) { n.Full = full },
		"memory": func(n *storetest.Node, full bool) {
			n.S.Table.SetPressure(map[bool]model.Pressure{true: model.MemoryExceeded}[full])
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, id := revisable(t)
			setFull(m.Nodes[2], true)
			retryAt(m.Nodes[0], id, protocol.Refusal{Body: []byte("longer")})
			for range 100 {
				tooFew, outdated := shortfallOf(m)
				require.Equal(t, []int{1, 1}, []int{tooFew, outdated})
				m.Run(1000)
			}
			setFull(m.Nodes[2], false)
			m.Run(9000)
			require.Equal(t, []string{"longer", "longer", "longer"}, bodiesOf(m, id))
			tooFew, outdated := shortfallOf(m)
			require.Zero(t, tooFew+outdated)
		})
	}
}

func TestOutdatedCopyOfAFullNodeIsReplaced(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	m.Fail(1)
	id, _ := m.Nodes[0].Add(m.Spec("q", "old", 2, 2, 300))
	m.Pass(10)
	m.Connect(1)
	m.Nodes[2].Full = true
	retryAt(m.Nodes[0], id, protocol.Refusal{Body: []byte("new")})
	m.Run(10_000)
	require.Equal(t, []string{"new", "new", "old"}, bodiesOf(m, id))
	tooFew, _ := shortfallOf(m)
	require.Zero(t, tooFew)
}

// The holder that was asked for the body is lost before it sends it.
func TestAnotherHolderBecomesTheSource(t *testing.T) {
	t.Parallel()
	m, id := missedBody(t)
	m.Connect(2)
	m.Pass(10)
	m.Lose(0)
	m.Run(1000)
	require.Equal(t, 1, countWithBody(m.Nodes[2], []jobid.ID{id}, "new"))
}

// A holder that has missed the end of a job or its death would deliver it again.
func TestMissedNewsMakesACopyOutdated(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*storetest.Node, jobid.ID) bool{"end": (*storetest.Node).Ack, "death": (*storetest.Node).Bury} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, id := revisable(t)
			m.Fail(2)
			require.True(t, change(m.Nodes[0], id))
			_, outdated := shortfallOf(m)
			require.Zero(t, outdated, "news on its way does not count")
			m.Run(60_000)
			m.Nodes[2].Full = true
			m.Connect(2)
			m.Run(100)
			_, outdated = shortfallOf(m)
			require.NotZero(t, outdated)
			m.Nodes[2].Full = false
			m.Run(10_000)
			_, outdated = shortfallOf(m)
			require.Zero(t, outdated)
		})
	}
}

package protocol_test

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// addAt adds a job with three copies, and returns the other nodes that hold it.
func addAt(m *storetest.Mesh, node int, change func(*model.Spec)) (id jobid.ID, others []int) {
	spec := m.Spec("q", "b", 3, 3, 300)
	if change != nil {
		change(spec)
	}
	id, _ = m.Nodes[node].Add(spec)
	m.Pass(2)
	for i, state := range m.States(id) {
		if i != node && state != "" && state != "down" {
			others = append(others, i)
		}
	}
	return id, others
}

// flowAt adds jobs at a node whose own consumer takes each. It returns the other holders of the last one.
func flowAt(m *storetest.Mesh, node, jobs int) (others []int) {
	for range jobs {
		var id jobid.ID
		id, others = addAt(m, node, nil)
		require.Len(m.T, m.Nodes[node].Fetch("q", 1), 1)
		m.Nodes[node].Ack(id)
	}
	return others
}

// Each node keeps its two partners for a while, and is the partner of two. In the long run, it uses all nodes.
func TestPartnersAreBalanced(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 9)
	used := map[int]bool{}
	for range 30 {
		m.Pass(2000 - m.Now%2000)
		chosen := make([]int, 9)
		for node := range m.Nodes {
			partners := flowAt(m, node, 6)
			require.Equal(t, partners, flowAt(m, node, 6))
			for _, p := range partners {
				chosen[p]++
				if node == 0 {
					used[p] = true
				}
			}
		}
		require.Equal(t, slices.Repeat([]int{2}, 9), chosen)
	}
	require.Len(t, used, 8)
}

func TestPartnersAreInOtherZones(t *testing.T) {
	t.Parallel()
	m := newZonedMesh(t, "aaabbbccc")
	for range 10 {
		m.Pass(2000)
		partners := flowAt(m.Mesh, 0, 6)
		require.Equal(t, []int{1, 2}, []int{partners[0] / 3, partners[1] / 3})
	}
}

func TestFailedPartnerIsReplaced(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 9)
	failed := flowAt(m, 0, 6)[0]
	m.Fail(failed)
	require.Len(t, flowAt(m, 0, 1), 2)
}

// Jobs that will stay are spread over all nodes, also beside a consumer.
func TestLastingJobsGetRandomHolders(t *testing.T) {
	t.Parallel()
	large := make([]byte, 5<<20)
	for what, c := range map[string]struct {
		backlog int
		change  func(*model.Spec)
	}{
		"delayed": {change: func(spec *model.Spec) { spec.Delay = 60 }},
		"backlog": {backlog: 2},
	} {
		m := storetest.NewMesh(t, 9)
		for range c.backlog {
			addAt(m, 0, func(spec *model.Spec) { spec.Body = large })
		}
		held := map[int]int{}
		for range 100 {
			m.Nodes[0].Add(m.Spec("q", "for the consumer", 1, 1, 300))
			m.Nodes[0].Fetch("q", 1)
			_, others := addAt(m, 0, c.change)
			for _, node := range others {
				held[node]++
			}
		}
		require.Len(t, held, 8, what)
		require.Less(t, slices.Max(slices.Collect(maps.Values(held))), 45, "%s: %v", what, held)
	}
}

// The node of the workers has a copy from the start, so a job needs no fourth holder.
func TestCopyGoesToTheWorkers(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 9)
	const jobs = 50
	for i := range jobs + 1 {
		if i == 1 { // the first job shows where the workers are
			m.Bodies = 0
		}
		w := m.Nodes[5].Block("q")
		m.Pass(2)
		id, _ := m.Nodes[0].Add(m.Spec("q", fmt.Sprint(i), 3, 2, 300))
		m.Pass(100)
		require.Equal(t, id, w.ID)
		m.Nodes[5].Ack(id)
	}
	require.Equal(t, 2*jobs, m.Bodies)
}

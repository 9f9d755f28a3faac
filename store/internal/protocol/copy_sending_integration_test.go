//go:build integration

package protocol_test

import (
	"math/rand/v2"
	"testing"

	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/unit"
)

// The same with slow disks: the answer that a node has no copy waits for its AOF, and must not arrive after the correction.
func TestHoldersWithSlowDisksCountEachOther(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 1))
	delays := [...]unit.Millis{0, 0, 30, 120, 500}
	delay := func() unit.Millis { return delays[random.IntN(len(delays))] }
	for range 3000 {
		m := storetest.NewMesh(t, 5)
		m.ExtraDelay = map[[2]int]unit.Millis{}
		m.AOFDelay = map[[2]int]unit.Millis{}
		for from := range m.Nodes {
			for to := range m.Nodes {
				link := [2]int{from, to}
				m.ExtraDelay[link] = delay()
				m.AOFDelay[link] = delay()
			}
		}
		id, _ := m.Nodes[0].Add(m.Spec("q", "b", 3, 3, 300))
		m.Pass(8000)
		requireAllCopiesCount(t, m, id)
	}
}

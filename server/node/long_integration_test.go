//go:build integration

package node

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

func TestManySchedulesAtOnceLong(t *testing.T) { manySchedulesAtOnce(t, 100_000) }

// A node without LOOKUP has more queues than the statistics hold, so nobody can say which queue has a job.
func TestLookupByHashOfTooManyQueues(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 2)
	n, old := c.nodes[0], c.nodes[1]
	old.kinds = uint8(wire.KindSchedule)
	var id store.ID
	for i := range 50_001 {
		id = old.addAlone(strconv.Itoa(i))
	}
	c.run(6 * time.Second)
	require.ErrorIs(t, n.WhenFound(&id, nil), ErrCannotLookUp)
}

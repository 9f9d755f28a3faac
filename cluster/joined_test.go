package cluster

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func (n *testNode) asJoinTarget() []string { return []string{fmt.Sprint("127.0.0.1:1@", n.BusPort())} }

func TestJoinedLastsUntilReset(t *testing.T) {
	t.Parallel()
	seed := startNode(t, nil)
	n := startNode(t, func(o *Options) { o.Join = seed.asJoinTarget() })
	eventually(t, "joined", func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		return n.joined
	})
	seed.stop()
	require.NoError(t, n.Forget(seed.id()))
	n.stop()

	foreign := startNode(t, func(o *Options) { o.Secret = "the secret of another cluster...." })
	n.options.Join = foreign.asJoinTarget()
	n.start()
	eventually(t, "rejected", func() bool {
		n.mu.Lock()
		defer n.mu.Unlock()
		return len(n.rejectedBy) > 0
	})
	require.Empty(t, n.Unreached(0))
	require.NoError(t, n.Reset(false))
	require.Equal(t, n.options.Join, n.Unreached(0))
}

func TestOwnAddressIsReachedAtOnce(t *testing.T) {
	t.Parallel()
	n := startNode(t, func(o *Options) {
		o.Advertise = "127.0.0.9"
		o.AdvertiseBusPort = 1
		o.Join = []string{"127.0.0.9:1@1"}
	})
	require.Empty(t, n.Unreached(0))
}

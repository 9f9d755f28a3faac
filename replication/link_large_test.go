package replication

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// slowConn writes a thousand bytes in each millisecond, and nothing while stuck is set.
type slowConn struct {
	net.Conn
	stuck *atomic.Bool
}

func (c slowConn) Write(b []byte) (int, error) {
	time.Sleep(time.Duration(len(b)) * time.Microsecond)
	if c.stuck.Load() {
		return len(b), nil // as if the buffers of the network had no end
	}
	return c.Conn.Write(b)
}

// slowPair returns two nodes whose links carry 1 MB a second, and whose outboxes hold 2 MB.
func slowPair(t *testing.T) (a, b *testNode, stuck *atomic.Bool) {
	n := &testNet{}
	stuck = new(atomic.Bool)
	slow := func(stuck *atomic.Bool) func(*Options) {
		return func(o *Options) {
			o.OutboxBytes = 2_000_000
			o.MaxFrame = 32_000_000
			o.Dial = func(ctx context.Context, id nodeset.ID) (net.Conn, error) {
				nc, err := n.dial(ctx, id)
				return slowConn{nc, stuck}, err
			}
		}
	}
	a = n.add(t, 1, slow(stuck))
	b = n.add(t, 2, slow(new(atomic.Bool)))
	a.links.SetPeers([]nodeset.ID{b.id})
	b.links.SetPeers([]nodeset.ID{a.id})
	time.Sleep(time.Second)
	return a, b, stuck
}

// The frame is ten times the size of the outbox, and takes longer than the node timeout. It travels in both directions at once.
func TestLinkSurvivesALargeFrame(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, b, _ := slowPair(t)
		session := a.links.State(b.id).Session
		for _, frame := range [][]byte{textFrame(10, "before"), someFrame(11, 20_000_000), textFrame(12, "after")} {
			require.True(t, a.links.Post(b.id, frame, nil))
			require.True(t, b.links.Post(a.id, frame, nil))
		}
		for range 220 {
			time.Sleep(100 * time.Millisecond)
			s := a.links.State(b.id)
			require.Equal(t, session, s.Session)
			require.Less(t, a.links.o.Now()-s.Pong, unit.Millis(700))
			require.True(t, a.links.HasCapacity(b.id))
		}
		require.Len(t, a.received(), 3)
		require.Len(t, b.received(), 3)
		require.Equal(t, "12:after", b.received()[2])
	})
}

// The detour works, but must not hide that the link itself does not.
func TestLinkThatStopsWithinALargeFrameIsSilent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, b, stuck := slowPair(t)
		require.True(t, a.links.Post(b.id, someFrame(11, 20_000_000), nil))
		time.Sleep(2 * time.Second)
		stuck.Store(true)
		stuckAt := a.links.o.Now()
		time.Sleep(3 * time.Second)
		require.InDelta(t, int64(stuckAt), int64(a.links.State(b.id).Pong), 500)
		time.Sleep(13 * time.Second)
		require.False(t, a.links.State(b.id).Up)
	})
}

func TestLargeFramesHaveALimitOfTheirOwn(t *testing.T) {
	t.Parallel()
	o := newOutbox(4*largeFrame, fixedClock)
	taken := 0
	for o.post(someFrame(10, 3*largeFrame), nil) {
		taken++
	}
	require.Equal(t, largeOutboxTimes*4/3, taken)
	require.ErrorIs(t, o.waitConnEnd(), errOverflow)
}

package replication

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/nodeset"
)

func TestRefusedLastsUntilTheNextLink(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := &testNet{}
		var failure atomic.Pointer[error]
		b := n.add(t, 2, nil)
		a := n.add(t, 1, func(o *Options) {
			o.Timeout = func() time.Duration { return time.Hour }
			o.Dial = func(ctx context.Context, id nodeset.ID) (net.Conn, error) {
				if err := failure.Load(); err != nil {
					return nil, fmt.Errorf("dial: %w", *err)
				}
				return n.dial(ctx, id)
			}
		})
		a.links.SetPeers([]nodeset.ID{b.id})
		b.links.SetPeers([]nodeset.ID{a.id})
		time.Sleep(time.Second)
		require.False(t, a.links.State(b.id).Refused)

		var refused error = &net.OpError{Op: "dial", Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
		failure.Store(&refused)
		b.links.Close()
		time.Sleep(minBackoff)
		synctest.Wait()
		require.True(t, a.links.State(b.id).Refused, "right after the link dropped")

		for _, step := range []struct {
			err     error
			refused bool
			changes int
		}{
			{refused, true, 0}, {ErrNoAddress, true, 0}, {context.DeadlineExceeded, true, 0}, {syscall.EHOSTUNREACH, true, 0},
		} {
			before := a.changed()
			failure.Store(&step.err)
			time.Sleep(2 * maxBackoff)
			require.Equal(t, step.refused, a.links.State(b.id).Refused, step.err)
			require.Equal(t, step.changes, a.changed()-before, step.err)
		}

		n.add(t, 2, nil).links.SetPeers([]nodeset.ID{a.id})
		failure.Store(nil)
		time.Sleep(2 * maxBackoff)
		require.True(t, a.links.State(b.id).Up)
		require.False(t, a.links.State(b.id).Refused)
	})
}

// failingConn fails each read with an error once that is set.
type failingConn struct {
	net.Conn
	failure *atomic.Pointer[error]
}

func (c failingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if failure := c.failure.Load(); failure != nil {
		return 0, *failure
	}
	return n, err
}

func TestOnlyAnOrderlyEndCountsAsClosed(t *testing.T) {
	t.Parallel()
	for end, closed := range map[error]bool{io.EOF: true, syscall.ECONNRESET: false} {
		synctest.Test(t, func(t *testing.T) {
			n := &testNet{}
			var failure atomic.Pointer[error]
			var unreachable atomic.Bool
			b := n.add(t, 2, nil)
			a := n.add(t, 1, func(o *Options) {
				o.Dial = func(ctx context.Context, id nodeset.ID) (net.Conn, error) {
					switch {
					case unreachable.Load():
						return nil, &net.OpError{Op: "dial", Err: context.DeadlineExceeded}
					case failure.Load() != nil:
						return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
					}
					nc, err := n.dial(ctx, id)
					return failingConn{nc, &failure}, err
				}
			})
			a.links.SetPeers([]nodeset.ID{b.id})
			time.Sleep(time.Second)
			failure.Store(&end)
			time.Sleep(2 * maxBackoff)
			require.Equal(t, closed, a.links.State(b.id).ClosedAt != 0, end)

			unreachable.Store(true)
			time.Sleep(2 * maxBackoff)
			require.Zero(t, a.links.State(b.id).ClosedAt)
		})
	}
}

func TestProxyThatHangsUpIsARefusal(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := &testNet{}
		var killed atomic.Bool
		b := n.add(t, 2, nil)
		stranger := nodeset.ID{9}
		a := n.add(t, 1, func(o *Options) {
			o.Dial = func(ctx context.Context, id nodeset.ID) (net.Conn, error) {
				if killed.Load() || id == stranger {
					return nil, io.EOF
				}
				return n.dial(ctx, id)
			}
		})
		a.links.SetPeers([]nodeset.ID{b.id, stranger})
		b.links.SetPeers([]nodeset.ID{a.id})
		time.Sleep(time.Second)
		killed.Store(true)
		b.links.Close()
		time.Sleep(2 * minBackoff)
		require.True(t, a.links.State(b.id).Refused)
		require.False(t, a.links.State(stranger).Refused, "it may only have another secret")
	})
}

func TestAnotherNodeAtTheAddressIsARefusal(t *testing.T) {
	t.Parallel()
	for name, other := range map[string]byte{"a third node": 3, "the dialling node": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				n := &testNet{}
				n.add(t, 3, nil)
				a := n.add(t, 1, func(o *Options) {
					o.Dial = func(ctx context.Context, _ nodeset.ID) (net.Conn, error) { return n.dial(ctx, nodeID(other)) }
				})
				a.links.SetPeers([]nodeset.ID{nodeID(2)})
				time.Sleep(time.Second)
				require.True(t, a.links.State(nodeID(2)).Refused)
			})
		})
	}
}

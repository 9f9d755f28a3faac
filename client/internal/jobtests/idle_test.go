package jobtests

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client/disqotest"
	"github.com/disqo/disqo/server/tests/servertest"
)

// forgottenConn loses its writes once a gateway has forgotten it.
type forgottenConn struct {
	*net.TCPConn
	forgotten func() bool
}

func (c forgottenConn) Write(b []byte) (int, error) {
	if c.forgotten() {
		return len(b), nil
	}
	return c.TCPConn.Write(b)
}

func TestIdleConnectionIsNotUsed(t *testing.T) {
	t.Parallel()
	const idleTime = 20 * time.Millisecond
	var freezes atomic.Int32
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		before := freezes.Load()
		return forgottenConn{conn.(*net.TCPConn), func() bool { return freezes.Load() > before }}, nil
	}
	c := connectWith(t, redis.UniversalOptions{Addrs: []string{disqotest.Start(t).Addr}, Dialer: dial, ConnMaxIdleTime: idleTime})
	add(t, c, "q")
	used := time.Now()
	servertest.Until(t, "the connection is old", testTimeout, func() bool { return time.Since(used) > idleTime })
	freezes.Add(1)
	require.NotEmpty(t, add(t, c, "q"))
}

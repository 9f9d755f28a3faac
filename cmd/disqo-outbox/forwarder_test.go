//go:build integration

package main

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// forwarder leads new connections to a target, and leaves the old ones where they are. While it is silent, nothing gets through.
type forwarder struct {
	addr   string
	target atomic.Value // host:port
	silent atomic.Bool
	cuts   atomic.Int64 // so many connections fall silent after their first MiB
}

func forward(t *testing.T, target string) *forwarder {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	f := &forwarder{addr: listener.Addr().String()}
	f.target.Store(target)
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", f.target.Load().(string))
			if err != nil {
				_ = near.Close()
				continue
			}
			running.Go(func() { f.copy(ctx, near, far) })
			running.Go(func() { f.copy(ctx, far, near) })
		}
	})
	t.Cleanup(func() {
		stop()
		_ = listener.Close()
		running.Wait()
	})
	return f
}

func (f *forwarder) copy(ctx context.Context, from, to net.Conn) {
	defer to.Close()
	defer context.AfterFunc(ctx, func() { _ = from.Close() })()
	buffer := make([]byte, 1<<16)
	cut := false
	for passed := 0; ; {
		n, err := from.Read(buffer)
		passed += n
		cut = cut || passed > 1<<20 && f.cuts.Add(-1) >= 0
		if err == nil && !cut && !f.silent.Load() {
			_, err = to.Write(buffer[:n])
		}
		if err != nil {
			return
		}
	}
}

func (s *server) addr() string { return fmt.Sprint("127.0.0.1:", s.port) }

package tlsgate

import (
	"crypto/tls"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/socket"
)

func socketPair(t *testing.T) (ours, theirs net.Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	theirs, err = net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { _ = theirs.Close() })
	ours, err = l.Accept()
	require.NoError(t, err)
	return ours, theirs
}

func (f *fixture) waiting() int {
	f.turns.mu.Lock()
	defer f.turns.mu.Unlock()
	return len(f.turns.fresh)
}

func TestClientThatLeavesWhileItWaitsCostsNoSignature(t *testing.T) {
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		f := newFixture(t)
		require.NoError(t, f.turns.takeNext(t.Context()))
		ours, theirs := socketPair(t)
		served := f.serve(ours, time.Minute)
		require.Error(t, clientOf(&stalling{theirs, 1}, version).Handshake())
		for f.waiting() == 0 {
			require.Empty(t, served)
			runtime.Gosched()
		}
		require.NoError(t, theirs.Close())
		for !socket.HungUp(socket.Raw(ours)) {
			runtime.Gosched()
		}
		f.turns.end(time.Now())
		require.ErrorIs(t, <-served, ErrLeft)
		require.Zero(t, f.signatures.Load())

		ours, theirs = socketPair(t)
		served = f.serve(ours, time.Minute)
		require.NoError(t, clientOf(theirs, version).Handshake())
		require.NoError(t, <-served)
		require.EqualValues(t, 1, f.signatures.Load())
	}
}

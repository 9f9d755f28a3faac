package socket

import (
	"bytes"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func pair(t *testing.T) (a, b net.Conn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	a, err = net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	b, err = l.Accept()
	require.NoError(t, err)
	for _, c := range []net.Conn{a, b} {
		t.Cleanup(func() { c.Close() })
		require.NoError(t, c.SetDeadline(time.Now().Add(time.Minute)))
	}
	return Wrap(a), Wrap(b)
}

// A write that is larger than the kernel's buffers arrives whole, and the end of the stream follows it.
func TestLargeWrite(t *testing.T) {
	a, b := pair(t)
	sent := make([]byte, 16<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(sent)
	written := make(chan int)
	go func() {
		n, _ := a.Write(sent)
		_ = a.(interface{ CloseWrite() error }).CloseWrite()
		written <- n
	}()
	got, err := io.ReadAll(b)
	require.Equal(t, len(sent), <-written)
	require.NoError(t, err)
	require.True(t, bytes.Equal(sent, got))
}

func TestErrors(t *testing.T) {
	a, b := pair(t)
	large := make([]byte, 64<<20)
	require.NoError(t, a.SetDeadline(time.Now().Add(20*time.Millisecond)))
	n, err := a.Write(large)
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.Less(t, n, len(large))
	_, err = a.Read(large)
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)

	require.NoError(t, a.Close())
	_, err = a.Read(large)
	require.ErrorIs(t, err, net.ErrClosed)
	_, err = b.Write(large)
	require.Error(t, err)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
}

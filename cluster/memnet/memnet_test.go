package memnet

import (
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const delay = time.Millisecond

var (
	clientIP = netip.MustParseAddr("127.0.0.1")
	serverAt = netip.MustParseAddrPort("127.0.0.2:7711")
)

// pair is two hosts with a connection.
type pair struct {
	*Network
	client, server    *Host
	dialled, accepted net.Conn
}

func withPair(t *testing.T, test func(*testing.T, *pair)) {
	synctest.Test(t, func(t *testing.T) {
		n := New(delay)
		p := &pair{Network: n, client: n.Host(clientIP), server: n.Host(serverAt.Addr())}
		l, err := p.server.Listen("", int(serverAt.Port()))
		require.NoError(t, err)
		p.dialled, err = p.client.Dial(t.Context(), netip.Addr{}, serverAt)
		require.NoError(t, err)
		p.accepted, err = l.Accept()
		require.NoError(t, err)
		test(t, p)
	})
}

func write(t *testing.T, nc net.Conn, text string) {
	_, err := io.WriteString(nc, text)
	require.NoError(t, err)
}

func TestDataTakesTheDelayAndEndsWithClose(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		start := time.Now()
		write(t, p.dialled, "a")
		write(t, p.dialled, "b")
		require.NoError(t, p.dialled.(*Conn).CloseWrite())
		got, err := io.ReadAll(p.accepted)
		require.NoError(t, err)
		require.Equal(t, "ab", string(got))
		require.Equal(t, delay, time.Since(start))

		write(t, p.accepted, "reply")
		require.NoError(t, p.accepted.Close())
		got, err = io.ReadAll(p.dialled)
		require.NoError(t, err)
		require.Equal(t, "reply", string(got))
	})
}

func TestBlockHoldsUpConnectionsOfOneSide(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		p.Block(serverAt.Addr(), clientIP)
		write(t, p.accepted, "x")
		_, err := p.dialled.Read(make([]byte, 1))
		require.NoError(t, err, "the client has opened this connection")

		p.Block(clientIP, serverAt.Addr())
		write(t, p.accepted, "y")
		require.NoError(t, p.dialled.SetReadDeadline(time.Now().Add(time.Hour)))
		_, err = p.dialled.Read(make([]byte, 1))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		_, err = p.client.Dial(ctx, netip.Addr{}, serverAt)
		require.ErrorIs(t, err, context.DeadlineExceeded)

		time.AfterFunc(time.Hour, func() { p.Unblock(clientIP, serverAt.Addr()) })
		_, err = p.client.Dial(t.Context(), netip.Addr{}, serverAt)
		require.NoError(t, err)
		require.NoError(t, p.dialled.SetReadDeadline(time.Time{}))
		_, err = p.dialled.Read(make([]byte, 1))
		require.NoError(t, err)
	})
}

func TestWriterWaitsForTheReader(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		require.NoError(t, p.dialled.SetWriteDeadline(time.Now().Add(time.Second)))
		n, err := p.dialled.Write(make([]byte, window+1))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.Equal(t, window, n)

		require.NoError(t, p.dialled.SetWriteDeadline(time.Time{}))
		go func() { _, _ = io.Copy(io.Discard, p.accepted) }()
		_, err = p.dialled.Write(make([]byte, 3*window))
		require.NoError(t, err)
		p.server.Kill()
	})
}

func TestKillResetsAndRefuses(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		write(t, p.dialled, "unread")
		time.Sleep(2 * delay)
		p.server.Kill()
		_, err := p.dialled.Read(make([]byte, 1))
		require.ErrorIs(t, err, syscall.ECONNRESET)
		_, err = p.dialled.Write([]byte("x"))
		require.ErrorIs(t, err, syscall.EPIPE)
		_, err = p.client.Dial(t.Context(), netip.Addr{}, serverAt)
		require.ErrorIs(t, err, syscall.ECONNREFUSED)

		_, err = p.server.Listen("", 7711)
		require.ErrorIs(t, err, net.ErrClosed)
		next := p.Host(serverAt.Addr())
		_, err = next.Listen("", 7711)
		require.NoError(t, err)
		_, err = next.Listen("", 7711)
		require.ErrorIs(t, err, syscall.EADDRINUSE)
	})
}

func TestBlockDropsPackets(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		from, err := p.client.ListenPacket("", 0)
		require.NoError(t, err)
		to, err := p.server.ListenPacket("", int(serverAt.Port()))
		require.NoError(t, err)
		p.Block(clientIP, serverAt.Addr())
		_, err = from.WriteToUDPAddrPort([]byte("lost"), serverAt)
		require.NoError(t, err)
		time.Sleep(2 * delay)
		p.Unblock(clientIP, serverAt.Addr())
		_, err = from.WriteToUDPAddrPort([]byte("next"), serverAt)
		require.NoError(t, err)
		b := make([]byte, 10)
		n, sender, err := to.ReadFromUDPAddrPort(b)
		require.NoError(t, err)
		require.Equal(t, "next", string(b[:n]))
		require.Equal(t, clientIP, sender.Addr())
	})
}

package tlsgate

import (
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// backlog is a listener in memory.
type backlog struct {
	net.Listener
	conns  chan net.Conn
	errs   chan error
	closed chan struct{}
}

func (b *backlog) Accept() (net.Conn, error) {
	select {
	case nc := <-b.conns:
		return nc, nil
	case err := <-b.errs:
		return nil, err
	case <-b.closed:
		return nil, net.ErrClosed
	}
}

func (b *backlog) Close() error {
	close(b.closed)
	return nil
}

// crowd has clients that connect while a handshake computes.
type crowd struct {
	*Listener
	backlog      *backlog
	ours, theirs []net.Conn
	first        chan net.Conn // the result of the first Accept
}

func newCrowd(t *testing.T, clients, room int) *crowd {
	s := &Server{turns: turns{procs: func() int { return 1 }}}
	require.NoError(t, s.turns.takeNext(t.Context()))
	c := &crowd{backlog: &backlog{conns: make(chan net.Conn, clients), errs: make(chan error), closed: make(chan struct{})}, first: make(chan net.Conn, 1)}
	c.Listener = s.Listen(c.backlog, func() int { return room })
	for range clients {
		ours, theirs := net.Pipe()
		c.ours = append(c.ours, ours)
		c.theirs = append(c.theirs, theirs)
		c.backlog.conns <- ours
	}
	go func() {
		nc, _ := c.Accept()
		c.first <- nc
	}()
	synctest.Wait()
	return c
}

func TestClientsWaitAtTheListenerUntilAHandshakeCanBegin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t, 6, 100)
		defer c.Close()
		require.Empty(t, c.first)
		require.Empty(t, c.backlog.conns)

		c.turns.end(time.Now())
		require.Same(t, c.ours[5], <-c.first)
		for _, i := range []int{4, 3, 0, 2, 1} {
			nc, err := c.Accept()
			require.NoError(t, err)
			require.Same(t, c.ours[i], nc, "the newest go first, and every fourth is the oldest")
		}
	})
}

func TestListenerLeavesClientsWithoutRoomInTheBacklog(t *testing.T) {
	for room, left := range map[int]int{-1: 5, 0: 5, 4: 2} {
		synctest.Test(t, func(t *testing.T) {
			c := newCrowd(t, 6, room)
			defer c.Close()
			require.Len(t, c.backlog.conns, left)
			c.turns.end(time.Now())
			synctest.Wait()
			require.Len(t, c.backlog.conns, left-1)
		})
	}
}

func TestClosedListenerClosesWaitingClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t, 3, 100)
		require.NoError(t, c.Close())
		require.Nil(t, <-c.first)
		for _, nc := range c.theirs {
			_, err := nc.Read(make([]byte, 1))
			assert.ErrorIs(t, err, io.EOF)
		}
	})
}

func TestListenerPassesErrorsOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t, 1, 100)
		defer c.Close()
		c.turns.end(time.Now())
		<-c.first
		tooManyFiles := errors.New("too many open files")
		c.backlog.errs <- tooManyFiles
		_, err := c.Accept()
		require.ErrorIs(t, err, tooManyFiles)
	})
}

package client

import (
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
)

func TestIdleTimeOption(t *testing.T) {
	for given, want := range map[time.Duration]time.Duration{0: 30 * time.Second, time.Hour: time.Hour, -1: -1} {
		require.Equal(t, want, connectionOptions(&redis.UniversalOptions{ConnMaxIdleTime: given}).ConnMaxIdleTime)
	}
}

// talkingSocket always has something to read.
type talkingSocket struct{ net.Conn }

func (talkingSocket) Read(b []byte) (int, error)            { return len(b), nil }
func (talkingSocket) SyscallConn() (syscall.RawConn, error) { return nil, nil }

// The check that go-redis makes fails once a connection has been silent for longer than the limit.
func TestIdleTimeByMonotonicClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := limitIdleTime(talkingSocket{}, usualIdleTime)
		checkAfter := func(d time.Duration) error {
			time.Sleep(d)
			_, err := conn.(syscall.Conn).SyscallConn()
			return err
		}
		require.NoError(t, checkAfter(usualIdleTime))
		_, _ = conn.Read(make([]byte, 1))
		require.NoError(t, checkAfter(usualIdleTime))
		require.ErrorIs(t, checkAfter(time.Second), errIdle)
		require.Equal(t, talkingSocket{}, limitIdleTime(talkingSocket{}, -1))
	})
}

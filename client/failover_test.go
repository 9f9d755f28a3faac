package client

import (
	"bufio"
	"context"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// answerSlowly replies to each command after a delay, until the connection ends.
func answerSlowly(conn net.Conn, delay time.Duration) {
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		words, _ := strconv.Atoi(strings.TrimPrefix(lines.Text(), "*"))
		isHello := false
		for range 2 * words { // a length, and then the word
			isHello = lines.Scan() && strings.EqualFold(lines.Text(), "HELLO") || isHello
		}
		time.Sleep(delay)
		reply := "+OK\r\n"
		if isHello {
			reply = "-ERR unknown command 'HELLO'\r\n"
		}
		_, _ = conn.Write([]byte(reply))
	}
}

// newSlowClient returns a client whose node needs most of usualGreetTime for a handshake.
func newSlowClient() *Client {
	const handshakeCommands = 4 // HELLO, two of CLIENT, and PING
	const delay = usualGreetTime / handshakeCommands * 9 / 10
	return New(&redis.UniversalOptions{DisableIdentity: true, Dialer: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go answerSlowly(far, delay)
		return near, nil
	}})
}

func TestGreetingHasItsFullTimeAfterASlowHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSlowClient()
		defer c.Close()
		began := time.Now()
		require.NoError(t, c.nodes.list[0].greet(t.Context(), usualGreetTime))
		require.Greater(t, time.Since(began), usualGreetTime)
	})
}

func TestOneAnswerEndsAllWaitingGreetings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSlowClient()
		defer c.Close()
		var calls sync.WaitGroup
		for range 100 {
			calls.Go(func() { assert.NoError(t, c.nodes.list[0].greet(t.Context(), 2*usualGreetTime)) })
		}
		calls.Wait()
		time.Sleep(usualGreetTime) // for the attempts that are under way
	})
}

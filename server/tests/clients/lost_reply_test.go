//go:build integration

package clients_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// losingProxy passes on the bytes between clients and a broker. Only the reply to the first ADDJOB is lost: the proxy
// closes the connection instead.
type losingProxy struct {
	broker string
	before func() // called before the connection is closed; the job has been added by then
	lost   atomic.Bool
}

// loseReply starts a losingProxy and returns its address.
func loseReply(t *testing.T, broker string, before func()) string {
	t.Helper()
	p := &losingProxy{broker: broker, before: before}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var all sync.WaitGroup
	all.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			all.Go(func() { p.serve(client) })
		}
	})
	t.Cleanup(func() {
		require.NoError(t, l.Close())
		all.Wait()
		require.True(t, p.lost.Load(), "no ADDJOB was sent")
	})
	return l.Addr().String()
}

// serve passes on the bytes of one connection until one side closes it.
func (p *losingProxy) serve(client net.Conn) {
	defer client.Close()
	broker, err := net.Dial("tcp", p.broker)
	if err != nil {
		return
	}
	defer broker.Close()
	var loses atomic.Bool
	go func() {
		defer broker.Close()
		_, _ = io.Copy(broker, readerFunc(func(b []byte) (int, error) {
			n, err := client.Read(b)
			if bytes.Contains(b[:n], []byte("ADDJOB")) && p.lost.CompareAndSwap(false, true) {
				loses.Store(true)
			}
			return n, err
		}))
	}()
	_, _ = io.Copy(client, readerFunc(func(b []byte) (int, error) {
		n, err := broker.Read(b)
		if loses.Load() {
			p.before()
			return 0, io.EOF
		}
		return n, err
	}))
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

// producer adds a job with a client library, through a proxy, and returns the id that the library returns.
type producer func(t *testing.T, addr string, options ...string) string

// addWithGoRedis uses the default settings, with which go-redis repeats a command up to three times.
func addWithGoRedis(t *testing.T, addr string, options ...string) string {
	args := []any{"ADDJOB", "mail", "to ann", 1000}
	for _, o := range options {
		args = append(args, o)
	}
	id, err := goRedis(t, redis.Options{Addr: addr}).Do(testContext(t), args...).Text()
	require.NoError(t, err)
	return id
}

func TestGoRedisLostReply(t *testing.T) {
	t.Parallel()
	checkLostReply(t, addWithGoRedis)
	checkLostReplyOfFinishedJob(t, addWithGoRedis)
}

// If the reply to an ADDJOB is lost, the libraries send it again. Without a key there are two jobs then.
func checkLostReply(t *testing.T, add producer) {
	p := broker(t)
	c := p.Dial(t)
	lose := func() string { return loseReply(t, p.Addr, func() {}) }

	id := add(t, lose())
	require.Regexp(t, jobID, id)
	require.Equal(t, ":2\r\n", c.Do("QLEN", "mail"), "without a key")
	require.Equal(t, ":2\r\n", c.Do("QPURGE", "mail"))

	id = add(t, lose(), "UNIQUE", "ann-1", "FOR", "60")
	require.Equal(t, ":1\r\n", c.Do("QLEN", "mail"), "with a key")
	require.Equal(t, []any{[]any{"mail", id, "to ann"}}, servertest.Decode(t, c.Do("GETJOB", "NOHANG", "FROM", "mail")))
}

// A consumer may have done the job before the producer repeats its ADDJOB. With FOR, the key is still taken then.
func checkLostReplyOfFinishedJob(t *testing.T, add producer) {
	p := broker(t)
	worker := goRedis(t, redis.Options{Addr: p.Addr})
	done := make(chan any, 1)
	id := add(t, loseReply(t, p.Addr, func() { done <- doOne(testContext(t), worker) }), "UNIQUE", "ann-1", "FOR", "60")
	require.Equal(t, id, <-done)
	require.Equal(t, "0", p.Dial(t).Info("jobs", "registered_jobs"))
}

// doOne gets a job and acknowledges it. It returns its id, or an error.
func doOne(ctx context.Context, worker *redis.Client) any {
	jobs, err := worker.Do(ctx, "GETJOB", "FROM", "mail").Slice()
	if err != nil {
		return err
	}
	id := jobs[0].([]any)[1]
	if err := worker.Do(ctx, "ACKJOB", id).Err(); err != nil {
		return err
	}
	return id
}

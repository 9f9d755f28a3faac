// Package asynq compares workers of Disqo's Go package with those of asynq, which keeps its jobs in Redis. It is a
// module of its own, so that only this comparison needs asynq.
//
//	cd bench/asynq && go test -bench . -benchtime 20000x -count 5
package asynq

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

const (
	producers = 16
	bodySize  = 128
)

var handlers = []int{1, 16, 100}

func BenchmarkAdd(b *testing.B) {
	b.Run("asynq", func(b *testing.B) {
		c := asynq.NewClient(redisServer(b))
		defer c.Close()
		b.ResetTimer()
		each(b, func(body []byte) error {
			_, err := c.Enqueue(asynq.NewTask("q", body))
			return err
		})
	})
	b.Run("disqo", func(b *testing.B) {
		c := broker(b)
		b.ResetTimer()
		each(b, func(body []byte) error {
			_, err := c.Add(b.Context(), "q", body)
			return err
		})
	})
}

func BenchmarkWork(b *testing.B) {
	for _, n := range handlers {
		b.Run(fmt.Sprint("asynq-", n), func(b *testing.B) {
			addr := redisServer(b)
			c := asynq.NewClient(addr)
			defer c.Close()
			each(b, func(body []byte) error {
				_, err := c.Enqueue(asynq.NewTask("q", body))
				return err
			})
			done, count := counter(b)
			s := asynq.NewServer(addr, asynq.Config{Concurrency: n, LogLevel: asynq.FatalLevel})
			b.ResetTimer()
			require.NoError(b, s.Start(asynq.HandlerFunc(func(context.Context, *asynq.Task) error {
				count()
				return nil
			})))
			<-done
			b.StopTimer()
			s.Shutdown()
		})
		b.Run(fmt.Sprint("disqo-", n), func(b *testing.B) {
			c := broker(b)
			each(b, func(body []byte) error {
				_, err := c.Add(b.Context(), "q", body)
				return err
			})
			done, count := counter(b)
			ctx, stop := context.WithCancel(b.Context())
			w := client.Worker{Client: c, Queues: []string{"q"}, Handlers: n, Handle: func(context.Context, *client.Job) error {
				count()
				return nil
			}}
			b.ResetTimer()
			ended := make(chan error)
			go func() { ended <- w.Run(ctx) }()
			<-done
			b.StopTimer()
			stop()
			require.NoError(b, <-ended)
		})
	}
}

// counter returns a function to call for each job. The channel is closed after b.N jobs.
func counter(b *testing.B) (done chan struct{}, count func()) {
	done = make(chan struct{})
	var n atomic.Int64
	return done, func() {
		if n.Add(1) == int64(b.N) {
			close(done)
		}
	}
}

// each calls add with b.N bodies, from all producers.
func each(b *testing.B, add func(body []byte) error) {
	b.Helper()
	var left atomic.Int64
	left.Store(int64(b.N))
	var running sync.WaitGroup
	for range producers {
		running.Go(func() {
			for left.Add(-1) >= 0 {
				if err := add(make([]byte, bodySize)); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
}

// broker starts Disqo and returns a client for it.
func broker(b *testing.B) *client.Client {
	b.Helper()
	p := servertest.Exec(b)
	c := client.New(&redis.UniversalOptions{Addrs: []string{p.Addr}})
	b.Cleanup(func() { _ = c.Close() })
	return c
}

// redisServer starts Redis without persistence.
func redisServer(b *testing.B) asynq.RedisClientOpt {
	b.Helper()
	port := strconv.Itoa(process.FreePort())
	addr := "127.0.0.1:" + port
	servertest.ExecOther(b, addr, servertest.Need(b, "redis-server"), "--bind", "127.0.0.1", "--port", port, "--save", "")
	return asynq.RedisClientOpt{Addr: addr}
}

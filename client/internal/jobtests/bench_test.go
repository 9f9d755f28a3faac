package jobtests

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/servertest"
)

// BenchmarkWorker compares a worker with a loop of GETJOB and ACKJOB that uses the same library:
//
//	go test ./client/internal/jobtests -run '^$' -bench Worker -benchtime 50000x -count 3
func BenchmarkWorker(b *testing.B) {
	for _, handlers := range []int{1, 100} {
		b.Run(fmt.Sprint("loop-", handlers), func(b *testing.B) {
			c := filled(b)
			r := redis.NewClient(&redis.Options{Addr: c.addr, PoolSize: handlers})
			defer r.Close()
			var left atomic.Int64
			left.Store(int64(b.N))
			var wg sync.WaitGroup
			b.ResetTimer()
			for range handlers {
				wg.Go(func() {
					for left.Add(-1) >= 0 {
						jobs, err := r.Do(context.Background(), "GETJOB", "FROM", "q").Slice()
						if err != nil {
							panic(err)
						}
						if err := r.Do(context.Background(), "ACKJOB", jobs[0].([]any)[1]).Err(); err != nil {
							panic(err)
						}
					}
				})
			}
			wg.Wait()
		})
		b.Run(fmt.Sprint("worker-", handlers), func(b *testing.B) {
			c := filled(b)
			var done atomic.Int64
			ctx, cancel := context.WithCancel(context.Background())
			w := client.Worker{Client: c.client, Queues: []string{"q"}, Handlers: handlers, Handle: func(context.Context, *client.Job) error {
				return nil
			}, Done: func(*client.Job, time.Duration, error) {
				if done.Add(1) == int64(b.N) {
					b.StopTimer()
					cancel()
				}
			}}
			b.ResetTimer()
			require.NoError(b, w.Run(ctx))
		})
	}
}

type target struct {
	addr   string
	client *client.Client
}

// filled starts a broker with b.N jobs.
func filled(b *testing.B) target {
	srv := servertest.Start(b)
	c := client.New(&redis.UniversalOptions{Addrs: []string{srv.Addr}})
	b.Cleanup(func() { _ = c.Close() })
	for n := b.N; n > 0; n -= 1000 {
		_, err := c.AddBatch(b.Context(), "q", make([][]byte, min(n, 1000)))
		require.NoError(b, err)
	}
	return target{srv.Addr, c}
}

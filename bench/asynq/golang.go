package main

import (
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/task"
)

const (
	queue     = "default"
	bodySize  = 512
	producers = 32 // that fill a queue for a worker

	withKeys    = true
	withoutKeys = false
)

var emptyTask = task.New[struct{}]("empty", task.Queue(queue))

// adder returns a function that adds job number i.
func adder(ctx context.Context, kind system, addr string, keys bool) (add func(i int64) error, closer io.Closer) {
	body := make([]byte, bodySize)
	if kind == onRedis {
		c := asynq.NewClient(asynq.RedisClientOpt{Addr: addr})
		return func(i int64) error {
			var options []asynq.Option
			if keys {
				options = append(options, asynq.TaskID(strconv.FormatInt(i, 10)))
			}
			_, err := c.EnqueueContext(ctx, asynq.NewTask("empty", body), options...)
			return err
		}, c
	}
	c := client.New(&redis.UniversalOptions{Addrs: []string{addr}})
	if kind == asTasks {
		app := &task.App{Client: c}
		return func(int64) error {
			_, err := emptyTask.Enqueue(ctx, app, struct{}{})
			return err
		}, c
	}
	if kind == asJobs {
		body = nil
	}
	return func(i int64) error {
		var options []client.Option
		if keys {
			options = append(options, client.Unique(strconv.FormatInt(i, 10), time.Hour))
		}
		_, err := c.Add(ctx, queue, body, options...)
		return err
	}, c
}

// goAdds measures goroutines that share a client, and add one job in each call.
func goAdds(goroutines int, keys bool) func(context.Context, system, string, int) (float64, error) {
	return func(ctx context.Context, kind system, addr string, jobs int) (float64, error) {
		add, closer := adder(ctx, kind, addr, keys)
		defer closer.Close()
		var last atomic.Int64
		var running sync.WaitGroup
		errs := make([]error, goroutines)
		began := time.Now()
		for g := range goroutines {
			running.Go(func() {
				for i := last.Add(1); i <= int64(jobs) && errs[g] == nil; i = last.Add(1) {
					errs[g] = add(i)
				}
			})
		}
		running.Wait()
		return float64(jobs) / time.Since(began).Seconds(), errors.Join(errs...)
	}
}

// goAddsOrLimit is goAdds, or the rate of goroutines whose adds take exactly as long as two PINGs.
func goAddsOrLimit(goroutines int) func(context.Context, system, string, int) (float64, error) {
	return func(ctx context.Context, kind system, addr string, jobs int) (float64, error) {
		if kind != atLimit {
			return goAdds(goroutines, withoutKeys)(ctx, kind, addr, jobs)
		}
		ping, err := timeOf(ctx, addr, "PING")
		return float64(goroutines) / (2 * ping.Seconds()), err
	}
}

// goWorks measures a worker with empty handlers.
func goWorks(handlers int) func(context.Context, system, string, int) (float64, error) {
	return func(ctx context.Context, kind system, addr string, jobs int) (float64, error) {
		if _, err := goAdds(producers, withoutKeys)(ctx, kind, addr, jobs); err != nil {
			return 0, err
		}
		return timeWork(ctx, jobs, func(ctx context.Context, handle func()) error { return work(ctx, kind, addr, handlers, handle) })
	}
}

// goStepsOrWorks is goWorks, or the rate of the empty steps of tasks that have ten each.
func goStepsOrWorks(handlers int) func(context.Context, system, string, int) (float64, error) {
	const stepsPerTask = 10
	return func(ctx context.Context, kind system, addr string, jobs int) (float64, error) {
		if kind != asSteps {
			return goWorks(handlers)(ctx, kind, addr, jobs)
		}
		tasks := max(1, jobs/stepsPerTask)
		if _, err := goAdds(producers, withoutKeys)(ctx, asTasks, addr, tasks); err != nil {
			return 0, err
		}
		app := &task.App{Client: client.New(&redis.UniversalOptions{Addrs: []string{addr}})}
		defer app.Client.Close()
		return timeWork(ctx, tasks*stepsPerTask, func(ctx context.Context, handle func()) error {
			emptyTask.Register(app, func(ctx context.Context, _ struct{}) (err error) {
				for i := 0; i < stepsPerTask && err == nil; i++ {
					err = task.Do(ctx, strconv.Itoa(i), func(context.Context) error {
						handle()
						return nil
					})
				}
				return err
			})
			w := app.Worker()
			w.Handlers = handlers
			return w.Run(ctx)
		})
	}
}

// goWorksOrMoves is goWorks, with a plain list in place of asynq.
func goWorksOrMoves(handlers int) func(context.Context, system, string, int) (float64, error) {
	return func(ctx context.Context, kind system, addr string, jobs int) (float64, error) {
		if kind != onRedis {
			return goWorks(handlers)(ctx, kind, addr, jobs)
		}
		c := redis.NewClient(&redis.Options{Addr: addr, PoolSize: handlers})
		defer c.Close()
		if err := c.LPush(ctx, queue, slices.Repeat([]any{make([]byte, bodySize)}, jobs)...).Err(); err != nil {
			return 0, err
		}
		return timeWork(ctx, jobs, func(ctx context.Context, handle func()) error {
			var running sync.WaitGroup
			errs := make([]error, handlers)
			for i := range handlers {
				running.Go(func() { errs[i] = move(ctx, c, handle) })
			}
			running.Wait()
			return errors.Join(errs...)
		})
	}
}

// move is the usual reliable consumer of a list. It runs until ctx ends.
func move(ctx context.Context, c *redis.Client, handle func()) error {
	const active = queue + ":active"
	for {
		body, err := c.BLMove(ctx, queue, active, "RIGHT", "LEFT", time.Second).Result()
		if err == nil {
			handle()
			err = c.LRem(ctx, active, 1, body).Err()
		}
		if ctx.Err() != nil {
			return nil
		}
		if err != nil && !errors.Is(err, redis.Nil) {
			return err
		}
	}
}

// timeWork returns the rate of a worker, from its start until it has begun the last job of a backlog.
func timeWork(ctx context.Context, jobs int, run func(ctx context.Context, handle func()) error) (float64, error) {
	working, stop := context.WithCancel(ctx)
	defer stop()
	var count atomic.Int64
	var took time.Duration
	began := time.Now()
	err := run(working, func() {
		if count.Add(1) == int64(jobs) {
			took = time.Since(began)
			stop()
		}
	})
	return float64(jobs) / took.Seconds(), errors.Join(err, ctx.Err())
}

// work runs a worker until ctx ends.
func work(ctx context.Context, kind system, addr string, handlers int, handle func()) error {
	if kind == onRedis {
		s := asynq.NewServer(asynq.RedisClientOpt{Addr: addr}, asynq.Config{Concurrency: handlers, LogLevel: asynq.FatalLevel})
		defer s.Shutdown()
		err := s.Start(asynq.HandlerFunc(func(context.Context, *asynq.Task) error {
			handle()
			return nil
		}))
		if err == nil {
			<-ctx.Done()
		}
		return err
	}
	c := client.New(&redis.UniversalOptions{Addrs: []string{addr}})
	defer c.Close()
	w := client.Worker{Client: c, Queues: []string{queue}, Handlers: handlers, Handle: func(context.Context, *client.Job) error {
		handle()
		return nil
	}}
	if kind == asTasks {
		app := &task.App{Client: c}
		emptyTask.Register(app, func(context.Context, struct{}) error {
			handle()
			return nil
		})
		w.Handle = app.Worker().Handle
	}
	return w.Run(ctx)
}

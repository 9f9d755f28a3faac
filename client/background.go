package client

import (
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client/internal/link"
)

// Package task needs these to follow batches in the background of a worker.
func init() {
	link.DoAll = func(ctx context.Context, c any, commands [][]any) []*redis.Cmd {
		return c.(*Client).doAll(ctx, commands)
	}
	link.IsRefusal = isRefusal
	link.LacksRoom = lacksRoom
	link.WorkerOf = func(job any) *link.Worker {
		if e := job.(*Job).execution; e != nil {
			return &e.handler.linked
		}
		return nil
	}
	link.AfterReport = func(job any, then func()) { job.(*Job).execution.then.Store(&then) }
}

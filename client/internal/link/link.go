// Package link lets the packages client, task and disqotest work together without adding to the API of any of them. Each client
// in it is a *client.Client.
package link

import (
	"context"
	"log/slog"
	"sync"

	"github.com/redis/go-redis/v9"
)

// Package client provides these functions.
var (
	// QueueKeep returns the KEEP that QSET has given to a queue, in seconds, or 0. The value may be a minute old.
	QueueKeep func(ctx context.Context, client any, queue string) int64

	// QueueIsOrdered reports whether QSET has made a queue ORDERED. The value may be a minute old.
	QueueIsOrdered func(ctx context.Context, client any, queue string) bool

	// ForgetSettings makes a client read the settings of queues again, after it has changed them.
	ForgetSettings func(client any)

	// DoAll is like Client.Do for several commands in one round trip. Each gets its own reply or error.
	DoAll func(ctx context.Context, client any, commands [][]any) []*redis.Cmd

	// IsRefusal reports whether an error is a reply of the broker that neither another node nor free memory would change.
	IsRefusal func(err error) bool

	// LacksRoom reports whether a paused or full queue, or a full cluster, has refused a follow-up of a handler.
	LacksRoom func(err error) bool

	// WorkerOf returns the worker that runs a *client.Job, or nil if a test has made the job.
	WorkerOf func(job any) *Worker

	// AfterReport makes the worker of a running job call then, once it has told the broker what the handler returned, or has tried to.
	// The handler gets no other job meanwhile.
	AfterReport func(job any, then func())
)

// Worker is one call of Worker.Run, as work in the background sees it. Follow-ups that are added with its contexts do not outlast an outage.
type Worker struct {
	Client   any
	Log      func() *slog.Logger
	Spawn    func(work func()) // starts a goroutine for which the stop waits
	Stopping context.Context   // ends when the worker begins to stop
	Lasting  context.Context   // ends when Run returns

	// Follower belongs to package task, which sets it at the first batch.
	Follower     any
	FollowerOnce sync.Once
}

// TestRunKey is a key in the context of a worker that disqotest.RunTasks runs. Its value is a func(error), which ends that run with an error.
type TestRunKey struct{}

// TestClockKey is a key in the same context. Its value is a func() time.Time, which reads the broker's clock.
type TestClockKey struct{}

// TestClients has the clients of package disqotest as keys, each with such a clock. No relay serves their broker, so package task adds the jobs
// of the outbox itself.
var TestClients sync.Map

// Package disqotest runs a broker inside a test. It starts in milliseconds, and the test can move its clock: one hour
// later, a job is due.
//
//	func TestReminder(t *testing.T) {
//		b := disqotest.Start(t)
//		remind(b.Client(t), "ann")  // adds a job with a delay of a day
//		b.Advance(24 * time.Hour)   // now a worker gets it
//	}
package disqotest

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/internal/link"
	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/store/unit"
)

// Broker is a broker in this process. It has the default settings and no password. Its files are in a temporary directory, which
// Close deletes.
type Broker struct {
	Addr string // host:port

	server *server.Server
	clock  movableClock
	dir    string
	stop   context.CancelFunc
	done   chan error
}

// Start starts a broker, which ends with the test.
func Start(t testing.TB) *Broker {
	t.Helper()
	b, err := New()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Close(); err != nil {
			t.Error(err)
		}
	})
	return b
}

// New starts a broker for several tests, for example in TestMain. Close ends it.
func New() (*Broker, error) {
	dir, err := os.MkdirTemp("", "disqotest")
	if err != nil {
		return nil, err
	}
	b := &Broker{clock: movableClock{start: time.Now()}, dir: dir, done: make(chan error, 1)}
	if err := b.start(); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return b, nil
}

func (b *Broker) start() error {
	// Close deletes the files, so a sync would only slow the test down.
	set, err := config.Load([]string{"--bind", "127.0.0.1", "--port", "any", "--dir", b.dir, "--appendfsync", "no"})
	if err != nil {
		return err
	}
	ready := make(chan struct{})
	b.server, err = server.New(server.Options{
		Config: set, Log: slog.New(slog.DiscardHandler), Build: server.Build{Version: "0.0.0"}, Clock: clock.Clock{Now: b.clock.now},
		Embedded: true, Ready: func() { close(ready) },
	})
	if err != nil {
		return err
	}
	b.Addr = b.server.Addrs()[0].String()
	ctx, stop := context.WithCancel(context.Background())
	b.stop = stop
	go func() { b.done <- b.server.Run(ctx) }()
	select {
	case <-ready:
		return nil
	case err := <-b.done:
		stop()
		return err
	}
}

// Close ends the broker.
func (b *Broker) Close() error {
	b.stop()
	return errors.Join(<-b.done, os.RemoveAll(b.dir))
}

// Client returns a client for the broker. It is closed at the end of the test.
//
// If a task.App has this client, EnqueueTx inserts its row and also adds the job at once, in place of the relay.
func (b *Broker) Client(t testing.TB) *client.Client {
	c := b.connect()
	link.TestClients.Store(c, b.Now)
	t.Cleanup(func() {
		link.TestClients.Delete(c)
		_ = c.Close()
	})
	return c
}

func (b *Broker) connect() *client.Client {
	return client.New(&redis.UniversalOptions{Addrs: []string{b.Addr}})
}

// Advance moves the broker's clock. All that is due until then happens: delayed jobs are queued, leases end, and jobs
// expire.
func (b *Broker) Advance(d time.Duration) {
	b.server.Node.MoveClock(b.clock.now()+unit.Millis(d.Milliseconds()), b.clock.set)
}

// Now returns the time of the broker's clock.
func (b *Broker) Now() time.Time { return time.UnixMilli(int64(b.clock.now())) }

// clock runs at the pace of the system's clock, but can be ahead.
type movableClock struct {
	start time.Time
	ahead atomic.Int64 // milliseconds
}

func (c *movableClock) now() unit.Millis {
	return unit.Millis(c.start.UnixMilli() + time.Since(c.start).Milliseconds() + c.ahead.Load())
}

func (c *movableClock) set(now int64) { c.ahead.Add(max(0, now-int64(c.now()))) }

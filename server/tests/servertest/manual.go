package servertest

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/disqo/disqo/server"
)

// Manual is a broker whose clock moves only in Advance. So no lease, delay or TTL ends because the machine is slow.
// A blocking command times out only after both Advance and as much real time. Idle connections go by real time.
type Manual struct {
	*Server
	now atomic.Int64 // in Unix milliseconds
}

// StartManual is like Start, but the broker's clock stands still.
func StartManual(t testing.TB, directives ...string) *Manual {
	t.Helper()
	m := &Manual{}
	m.now.Store(time.Now().UnixMilli())
	m.Server = StartWith(t, func(o *server.Options) { o.Clock.Now = m.now.Load }, directives...)
	return m
}

// Advance moves the clock, and returns when all timers that end in this time have run.
func (m *Manual) Advance(d time.Duration) {
	m.Broker.Node.MoveClock(m.now.Load()+d.Milliseconds(), m.now.Store)
}

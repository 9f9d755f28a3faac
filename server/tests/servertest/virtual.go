package servertest

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/disqo/disqo/server"
)

// Virtual is a broker whose clock moves only in Advance. So no lease, delay or TTL ends because the machine is slow.
// A blocking command times out only after both Advance and as much real time. Idle connections go by real time.
type Virtual struct {
	*Server
	now atomic.Int64 // in Unix milliseconds
}

// StartVirtual is like Start, but the broker's clock stands still.
func StartVirtual(t testing.TB, directives ...string) *Virtual {
	t.Helper()
	v := &Virtual{}
	v.now.Store(time.Now().UnixMilli())
	v.Server = StartWith(t, func(o *server.Options) { o.Clock.Now = v.now.Load }, directives...)
	return v
}

// Advance moves the clock, and returns when all timers that end in this time have run.
func (v *Virtual) Advance(d time.Duration) {
	v.Broker.Node.MoveClock(v.now.Load()+d.Milliseconds(), v.now.Store)
}

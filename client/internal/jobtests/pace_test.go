package jobtests

import (
	"flag"
	"testing"
	"time"

	"github.com/disqo/disqo/client/internal/pace"
)

// The tests mostly wait for leases and timeouts, so many can run at the same time.
func init() {
	testing.Init()
	if err := flag.Set("test.parallel", "8"); err != nil {
		panic(err)
	}
}

// Each test with a worker would wait so long at its end, and each one with a node that hangs before it goes on.
func init() {
	pace.Fetch = 200 * time.Millisecond
	pace.Wait = 200 * time.Millisecond
	pace.Ping = 20 * time.Millisecond
}

// Handlers are stuck soon. A stop abandons no handler, however slow the machine is, unless the test calls abandonSoon.
func init() {
	pace.Stuck = 50 * time.Millisecond
	pace.Reminder = 50 * time.Millisecond
	pace.Hurry = 50 * time.Millisecond
	pace.Grace = 2 * testTimeout
}

// abandonSoon shortens the wait for cancelled handlers. The test must not be parallel.
func abandonSoon(t *testing.T) {
	usual := pace.Grace
	pace.Grace = 20 * time.Millisecond
	t.Cleanup(func() { pace.Grace = usual })
}

// discoverAlways lets clients ask for the other nodes after each call. The test must not be parallel.
func discoverAlways(t *testing.T) {
	usual := pace.Discovery
	pace.Discovery = 0
	t.Cleanup(func() { pace.Discovery = usual })
}

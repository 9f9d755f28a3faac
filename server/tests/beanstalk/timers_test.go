//go:build integration

package beanstalk

import (
	"testing"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestDeadlineSoon(t *testing.T) {
	aloneAndForwarded(t, func(t *testing.T, a, _ *servertest.Server) {
		c := connect(t, a)
		job := c.insert(put(0, 0, 2, "x"))
		// A busy machine may miss the last second of a lease. Then the job comes again.
		servertest.Until(t, "a wait ends with a warning", testTimeout, func() bool { return c.do("reserve") == "DEADLINE_SOON" })
		ready := c.only("other").insert(plainPut)
		c.is("reserve", reserved(ready))
		c.is("delete "+job, "DELETED")
		c.is(poll, "TIMED_OUT")
	})
}

//go:build integration

package browser

import (
	"testing"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The table of nodes has a column for zones only if a node has one.
func TestZones(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t, "--http-port", "any").Dial(t)
	b := open(t, c, "", false)
	const hidden = "document.querySelector('td[data-label=Zone]')?.hidden"
	b.until(hidden + " === true")
	c.Meet(servertest.Start(t, "--zone", "rack-7").Dial(t))
	b.until(hidden + " === false")
	b.see("rack-7")
}

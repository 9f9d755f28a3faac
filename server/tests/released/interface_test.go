//go:build integration

package released

import (
	"testing"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The broker and its tools still have the interface of each release.
func TestInterface(t *testing.T) {
	t.Parallel()
	seen := newFacts()
	p := servertest.Exec(t, "--appendonly", "yes", "--http-port", "0")
	for _, probe := range []func(*testing.T, *servertest.Process, *facts){
		commands, replies, features, settings, production, replacing, sentinel, tubes, channels, outcomes, blocking, sections,
		directives, programs, routes, full, metrics,
	} {
		probe(t, p, seen)
	}
	seen.hold(t, "interface")
}

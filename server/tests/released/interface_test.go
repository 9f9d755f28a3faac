//go:build integration

package released

import (
	"testing"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The broker and its tools, without a profile, still have the interface of the release.
func TestInterface(t *testing.T) {
	t.Parallel()
	seen := newFacts()
	p := servertest.Exec(t, "--http-port", "any")
	for _, probe := range []func(*testing.T, *servertest.Process, *facts){
		commands, scripts, subcommands, imports, sentinel, tubes, channels, outcomes, blocking, sections,
		directives, programs, routes, full, portZero, metrics,
	} {
		probe(t, p, seen)
	}
	seen.hold(t, "interface")
}

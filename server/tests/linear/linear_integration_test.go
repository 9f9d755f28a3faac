//go:build integration

package linear

import (
	"testing"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestCommandsAreLinearizableLong(t *testing.T) { checkSetups(t, 4) }

// This form is short enough for the race detector.
func TestCommandsAreLinearizableOnEachSetup(t *testing.T) { checkSetups(t, *runs) }

func checkSetups(t *testing.T, runs int) {
	servertest.OnEachSetup(t, func(t *testing.T, nodes *servertest.Nodes) { check(t, nodes, runs) })
}

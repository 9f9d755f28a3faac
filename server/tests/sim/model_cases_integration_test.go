//go:build integration

package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestCasesOfTheModel(t *testing.T) {
	t.Parallel()
	for name, script := range modelCases {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(4) {
				s := newSim(Options{Seed: seed, Time: time.Millisecond})
				s.recoverPanics(func() { compareScript(t, s, script) })
				require.Nil(t, s.failure, "seed %d: %v", seed, s.failure)
			}
		})
	}
}

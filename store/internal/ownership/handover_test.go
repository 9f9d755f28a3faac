package ownership

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Otherwise each 256th handover would not be repeated if its link breaks.
func TestEachHandoverAwaitsItsReceiver(t *testing.T) {
	t.Parallel()
	d := Decision{Now: now, Chance: &luck{}, Retry: retry}
	for range 600 {
		before := d.Handovers()
		d.HandOver(1)
		require.True(t, d.awaitsReceiver())
		require.NotEqual(t, before, d.Handovers())
	}
}

package stats

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Version 0.4 sends and hashes only the basic fields. For it, an entry that has only memory is a removed one.
func TestBasicDigestIgnoresMemory(t *testing.T) {
	t.Parallel()
	without, with := digestOf("q", false, &Queue{Queued: 1}), digestOf("q", false, &Queue{Queued: 1, Memory: 9})
	require.Equal(t, without.basic, with.basic)
	require.NotEqual(t, without.full, with.full)
	copies := digestOf("q", false, &Queue{Memory: 9})
	require.Zero(t, copies.basic)
	require.False(t, copies.isZero())
}

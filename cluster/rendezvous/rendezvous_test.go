package rendezvous

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Released versions use FNV-1a of the name, followed by the node's id.
func TestWeightIsStable(t *testing.T) {
	t.Parallel()
	require.Equal(t, uint64(0x85944171f73967e8), Weight("foo", []byte("bar")))
}

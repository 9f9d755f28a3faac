//go:build integration

package sim

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The store keeps sets of more than 64 nodes in another form.
func TestManyNodes(t *testing.T) {
	t.Parallel()
	r := Run(Options{Seed: 3, Nodes: 66, Time: 20 * time.Second})
	require.Nil(t, r.Failure)
	require.NotZero(t, r.Delivered)
}

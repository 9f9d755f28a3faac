package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDefaultProcs(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ allowed, host, want int }{{1, 1, 1}, {2, 2, 1}, {8, 8, 7}, {1, 64, 1}, {2, 64, 2}, {7, 8, 7}} {
		require.Equal(t, c.want, defaultProcs(c.allowed, c.host), "%+v", c)
	}
}

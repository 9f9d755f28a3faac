package torture_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/bench/torture"
)

func TestKillOptions(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]torture.KillOptions{
		"Policy": {Policy: "sometimes"}, "Cycles": {Cycles: -1}, "Producers": {Producers: 1e6},
		"Consumers": {Consumers: -1}, "Backlog": {Backlog: 1}, "Port": {Port: 1e5},
	} {
		_, err := torture.Kill(context.Background(), o)
		require.ErrorContains(t, err, "bench: "+want+" is ")
	}
}

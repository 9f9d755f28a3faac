//go:build integration

package top

import (
	"testing"
)

func TestQueuesOfTheCluster(t *testing.T) {
	t.Parallel()
	for _, scope := range []string{"node", "cluster"} {
		t.Run(scope, func(t *testing.T) { testQueuesOfTheCluster(t, scope) })
	}
}

//go:build integration

package beanstalk

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestPauseEndsATubePauseWithCompatibility(t *testing.T) {
	aloneAndForwarded(t, func(t *testing.T, a, _ *servertest.Server) {
		worker := connect(t, a).only("mail")
		operator := a.Dial(t)
		for _, state := range []string{"none", "in"} {
			job := worker.insert(plainPut)
			worker.is("pause-tube mail 3600", "PAUSED")
			servertest.Until(t, "the node knows the pause", servertest.Timeout, func() bool {
				return operator.Do("PAUSE", "mail", "state") == "+out\r\n"
			})
			require.Equal(t, "+OK\r\n", operator.Do("CONFIG", "SET", "compatibility", "none"))
			require.Equal(t, "+out\r\n", operator.Do("PAUSE", "mail", "none"))

			require.Equal(t, "+OK\r\n", operator.Do("CONFIG", "SET", "compatibility", "0.4"))
			require.Equal(t, "+out\r\n", operator.Do("PAUSE", "mail", "bcast"), "this sets no new state")
			require.Equal(t, "+"+state+"\r\n", operator.Do("PAUSE", "mail", state))
			worker.is("reserve", reserved(job))
		}
	})
}

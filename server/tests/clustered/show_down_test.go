package clustered

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestShowClusterIsNullIfNoMissingNodeCanHaveTheJob(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		shared := s.c[2].Job("mail", "shared")
		ended := s.c[2].Job("mail", "ended")
		alone := s.c[2].Job("sms", "alone", "REPLICATE", "1")
		s.c[2].Expect("1", "ACKJOB "+ended)
		time.Sleep(2 * settleTime)
		s.nodes[2].Kill(t)
		time.Sleep(settleTime)

		require.Nil(t, whole(t, s.c[0], "SHOW", ended, "FULL", "CLUSTER"))
		s.requireIncomplete(0, 2, "SHOW "+alone+" CLUSTER", "SHOW "+shared+" CLUSTER")
	})
}

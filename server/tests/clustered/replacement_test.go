package clustered

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The follower takes no copy for the new list. It must keep the old element, and both nodes answer as before.
func TestExecKeepsWhatItReplacesUntilThatHasCopies(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		leader, followers := s.roles()
		follower := followers[0]
		leader.Expect("1", "RPUSH working x")
		follower.Expect("OK", "CONFIG SET max-queues 1")
		leader.Expect("OK QUEUED QUEUED [1 1]", "MULTI", "LREM working 1 x", "RPUSH waiting x", "EXEC")
		leader.Expect("1", "RPUSH working later") // its copy follows whatever the leader has sent
		require.Equal(t, 2, follower.InfoNumber("registered_jobs"))
		follower.Expect("[later] [x]", "LRANGE working 0 -1", "LRANGE waiting 0 -1")

		leader.Expect("x", "LPOP waiting")
		s.eventually("the old element is gone", func() bool { return follower.InfoNumber("registered_jobs") == 1 })
	})
}

// A chain of jobs with one key: the holders that still have the old job do not keep the key taken.
func TestExecReplacesAUniqueJob(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		id := s.c[0].Job("chain", "0", "UNIQUE", "key", "REPLICATE", "2")
		for step := range 9 {
			replies := s.c[step%3].Pipeline("MULTI", "ACKJOB "+id, fmt.Sprintf("ADDJOB chain %d 0 UNIQUE key REPLICATE 2", step+1), "EXEC")
			next := fmt.Sprint(replies[3].([]any)[1])
			require.NotEqual(t, id, next)
			require.Regexp(t, "^D-", next)
			s.waitGone(id)
			id = next
		}
	})
}

// A full node evicts before some commands. Within an EXEC it may use only the shards of that.
func TestSelectInExecOnAFullNode(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		c := cluster(t, 1).c[0]
		c.Expect("2 OK 2 OK OK", "RPUSH a x x", "SELECT 1", "RPUSH b y y", "SELECT 0", "CONFIG SET maxmemory 1")
		c.Expect("OK QUEUED QUEUED QUEUED [x OK y]", "MULTI", "LPOP a", "SELECT 1", "LPOP b", "EXEC")
	})
}

// A job of the leader is replaced by one of a plain queue. Both changes must be made at one node, or the removal would come first.
func TestForwardedExecAddsWhereItRemoves(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		leader, followers := s.roles()
		leader.Expect("OK", "QSET limited ACTIVE 5")
		leader.Job("limited", "x")
		replies := followers[0].Pipeline("MULTI", "QPURGE limited", "ADDJOB plain x 0", "EXEC")[3].([]any)
		require.EqualValues(t, 1, replies[0])
		require.Equal(t, "D-"+s.ids[s.leader()][:8], fmt.Sprint(replies[1])[:10])
	})
}

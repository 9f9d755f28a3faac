package clustered

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// beyondTimeout is enough for the nodes to take over the jobs of a silent one.
const beyondTimeout = 20 * time.Second

func TestNodeThatMayWorkAloneIsNotExcused(t *testing.T) {
	t.Parallel()
	for _, course := range []string{"cut off", "dies while cut off", "starts while cut off"} {
		servertest.RunVirtual(t, course, func(t *testing.T) {
			s := settledCluster(t, 3, false)
			if course == "starts while cut off" {
				s.nodes[2].Stop(t)
				s.requireComplete(0, "EXPORT JOBS 0")
				s.isolate(2)
				s.nodes[2] = s.nodes[2].Restart(t)
			} else {
				s.isolate(2)
			}
			time.Sleep(beyondTimeout)
			id := s.nodes[2].Dial(t).Job("mail", "alone")
			if course == "dies while cut off" {
				s.nodes[2].Kill(t)
				s.reconnect(2)
				time.Sleep(beyondTimeout)
			}
			s.requireIncomplete(0, 2, "QLEN mail", "EXPORT JOBS 0", "DELJOB "+id, "SHOW "+id, "JSCAN QUEUE mail UNIQUE k CLUSTER")
			s.requireComplete(0, "PAUSE mail none")
		})
	}
}

func TestNodeThatDiesBeforeItsJobsAreCopiedIsNotExcused(t *testing.T) {
	t.Parallel()
	for _, setting := range []string{"MAXTRIES", "ACTIVE"} {
		servertest.RunVirtual(t, setting, func(t *testing.T) {
			start := func() *servertest.Server {
				return servertest.Start(t, "--replace-rate", "64kb")
			}
			first := start()
			c := first.Dial(t)
			c.Do("QSET", "mail", setting, "5")
			for range 100 {
				c.Job("mail", fmt.Sprintf("%30000s", ""))
			}
			second := start()
			servertest.Join(t, first, second, start())
			time.Sleep(4 * time.Second)
			first.Kill(t)
			time.Sleep(5 * time.Second)
			c = second.Dial(t)
			require.Contains(t, c.Do("QLEN", "mail"), "-INCOMPLETE")
			require.Contains(t, c.Do("EXPORT", "JOBS", "0"), "incomplete: ")
			c.Expect("0", "QLEN other")
		})
	}
}

// Under the majority rule, a node goes on for two seconds after a cut.
func TestNodeThatWasJustCutOffConfirmsNoUnreportedJob(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := settledCluster(t, 3, true)
		s.c[2].Job("reported", "a", "ASYNC")
		s.isolate(2)
		s.c[2].Job("reported", "b", "ASYNC")
		require.Contains(t, s.c[2].Do("ADDJOB", "mail", "a", "0", "REPLICATE", "1"), "-NOREPL")
		time.Sleep(beyondTimeout)
		s.requireIncomplete(0, 2, "QLEN reported")
		s.c[0].Expect("0", "QLEN mail")
	})
}

func TestJobsWithOneCopyInManyQueuesAndInTransactions(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := settledCluster(t, 3, true)
		commands := []string{"MULTI", "RPUSH list a", "ADDJOB inside a 0 REPLICATE 1", "LPOP list", "EXEC"}
		for i := range 300 {
			commands = append(commands, fmt.Sprintf("ADDJOB q%d a 0 REPLICATE 1", i))
		}
		require.NotContains(t, fmt.Sprint(s.c[2].Pipeline(commands...)), "the broker says")
		s.isolate(2)
		time.Sleep(beyondTimeout)
		s.requireIncomplete(0, 2, "QLEN q0", "QLEN q299")
	})
}

func TestCleanStopCausesNoErrorUnderTheMajorityRule(t *testing.T) {
	t.Parallel()
	for _, address := range []string{"refuses", "vanishes"} {
		servertest.RunVirtual(t, address, func(t *testing.T) {
			s := settledCluster(t, 3, true)
			ids := s.addAtEach("mail")
			s.c[0].Expect("1", "DELJOB "+ids[0])
			time.Sleep(settleTime)
			s.nodes[2].Stop(t)
			if address == "vanishes" {
				time.Sleep(5 * time.Millisecond)
				s.isolate(2)
			}
			for end := time.Now().Add(beyondTimeout); time.Now().Before(end); time.Sleep(300 * time.Millisecond) {
				s.c[0].Expect("2 0 none 0 0", "QLEN mail", "KICK mail", "PAUSE mail none", "QPURGE other", "DELJOB "+ids[0])
			}
		})
	}
}

// The nodes have taken their jobs out of the queue, because the other side might have taken them over.
func TestCountWaitsForJobsAfterAPartition(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2, "--cluster-require-majority", "yes")
		time.Sleep(5 * time.Second)
		s.addAtEach("mail")
		s.isolate(1)
		time.Sleep(beyondTimeout)
		s.reconnect(1)
		for end := time.Now().Add(10 * time.Second); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
			require.Regexp(t, `^(:2\r|-INCOMPLETE)`, s.c[0].Do("QLEN", "mail"))
		}
		s.c[0].Expect("2", "QLEN mail")
	})
}

func TestForgottenHolderEndsTheExcuseOfAnother(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := settledCluster(t, 3, false)
		s.nodes[0].Stop(t)
		s.c[1].Job("mail", "a", "REPLICATE", "2")
		s.nodes[1].Kill(t)
		s.nodes[0] = s.nodes[0].Restart(t)
		time.Sleep(settleTime)
		s.nodes[2].Kill(t)
		time.Sleep(settleTime)
		s.c[0] = s.nodes[0].Dial(t)
		s.c[0].Expect("OK", "CLUSTER FORGET "+s.ids[1])
		time.Sleep(5 * time.Second)
		s.requireIncomplete(0, 2, "QLEN mail", "EXPORT JOBS 0")
	})
}

package clustered

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/tests/servertest"
)

// slowDisks is a cluster whose syncs can be held up.
type slowDisks struct {
	*testCluster
	disks []*memfs.FS
}

func onSlowDisks(t *testing.T, size int, directives ...string) slowDisks {
	var s slowDisks
	var nodes []*servertest.Server
	for range size {
		disk := memfs.New()
		s.disks = append(s.disks, disk)
		nodes = append(nodes, servertest.StartWith(t, func(o *server.Options) { o.LogFS = disk }, directives...))
	}
	servertest.Join(t, nodes...)
	s.testCluster = connect(t, nodes)
	return s
}

// holdSyncs makes the syncs of some nodes wait until release is called.
func (s slowDisks) holdSyncs(t *testing.T, nodes ...int) (release func()) {
	thaw := make(chan struct{})
	for _, node := range nodes {
		s.disks[node].OnOp(func(op memfs.Op) error {
			if op.Kind == memfs.Sync {
				<-thaw
			}
			return nil
		})
	}
	release = sync.OnceFunc(func() { close(thaw) })
	t.Cleanup(release)
	return release
}

// requireWaits sends some lines, and checks that the reply comes only when the disks of some nodes have synced.
func (s slowDisks) requireWaits(t *testing.T, c *servertest.Client, lines string, nodes ...int) {
	t.Helper()
	release := s.holdSyncs(t, nodes...)
	c.Send(lines + "\r\n")
	c.Silent(900 * time.Millisecond)
	release()
	require.NotRegexp(t, "^-", c.Raw(), lines)
}

func TestEachAdditionOfASingleNodeWaitsForTheSync(t *testing.T) {
	t.Parallel()
	for _, command := range []string{
		"ADDJOB q x 0", "ADDJOB q x 0 ASYNC", "ADDJOB q x 0 DELAY 5", "ADDJOB q x 0 UNIQUE new", "ADDJOB q x 0 UNIQUE old REPLACE",
		"RPUSH list x", "LINSERT list BEFORE old x", "LSET list 0 x", "ZADD set 1 x", "RUNSCHEDULE daily",
		"MULTI\r\nADDJOB q x 0\r\nLPOP list\r\nEXEC",
	} {
		servertest.RunVirtual(t, strings.Join(strings.Fields(command), " "), func(t *testing.T) {
			s := onSlowDisks(t, 1)
			s.c[0].Pipeline("RPUSH list old", "ADDJOB q x 0 UNIQUE old", "SCHEDULE daily @daily q x 0")
			s.requireWaits(t, s.c[0], command, 0)
		})
	}
}

func TestPutWaitsForTheSync(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := onSlowDisks(t, 1, "--beanstalk-port", "11300")
		tube := servertest.Dial(t, s.nodes[0].Broker.BeanstalkAddr().String())
		release := s.holdSyncs(t, 0)
		tube.Send("put 0 0 60 1\r\nx\r\n")
		tube.Silent(900 * time.Millisecond)
		release()
		require.NoError(t, tube.Conn.SetReadDeadline(time.Now().Add(time.Second)))
		reply := make([]byte, 64)
		n, err := tube.Conn.Read(reply)
		require.NoError(t, err)
		require.Regexp(t, "^INSERTED ", string(reply[:n]))
	})
}

// The second producer gets the ID of a job whose own producer still waits.
func TestDuplicateWaitsForTheSyncOfItsJob(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := onSlowDisks(t, 1)
		second := s.nodes[0].Dial(t)
		release := s.holdSyncs(t, 0)
		for _, c := range []*servertest.Client{s.c[0], second} {
			c.Send("ADDJOB q x 0 UNIQUE key\r\n")
			c.Silent(100 * time.Millisecond)
		}
		release()
		require.Equal(t, s.c[0].Raw(), second.Raw())
	})
}

func TestOtherCommandsDoNotWaitForASync(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := onSlowDisks(t, 1)
		worker := s.nodes[0].Dial(t)
		done := worker.Job("q", "x")
		failed := worker.Job("q", "y")
		worker.Pipeline("RPUSH list a b")
		s.holdSyncs(t, 0)
		s.c[0].Send("ADDJOB other x 0\r\n")
		s.c[0].Silent(10 * time.Millisecond)

		began := time.Now()
		require.Len(t, servertest.DecodeJobs(t, worker.Do("GETJOB", "COUNT", "2", "FROM", "q")), 2)
		worker.Expect("1 1 a b", "ACKJOB "+done, "NACK "+failed, "LPOP list", "LMOVE list running LEFT RIGHT")
		require.Less(t, time.Since(began), 10*time.Millisecond)
	})
}

func TestExplicitPolicyDoesNotWait(t *testing.T) {
	t.Parallel()
	for _, policy := range []string{"everysec", "no"} {
		servertest.RunVirtual(t, policy, func(t *testing.T) {
			s := onSlowDisks(t, 1, "--appendfsync", policy)
			release := s.holdSyncs(t, 0)
			s.c[0].Job("q", "x")
			release()
			s.c[0].ConfigSet("appendfsync", "auto")
			s.requireWaits(t, s.c[0], "ADDJOB q x 0", 0)
		})
	}
}

func TestOnlySingleCopiesOfAClusterWaitForTheSync(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := onSlowDisks(t, 3)
		leader := s.leader(0, 1, 2)
		follower := (leader + 1) % 3
		c := s.c[follower]
		release := s.holdSyncs(t, 0, 1, 2)
		began := time.Now()
		c.Job("q", "x")
		require.Equal(t, c.Job("q", "x", "UNIQUE", "key"), c.Job("q", "x", "UNIQUE", "key"))
		c.Expect("1 1 OK", "RPUSH list x", "ZADD set 1 x", "QSET limited RATE 100 1")
		require.Less(t, time.Since(began), 100*time.Millisecond)
		release()

		for _, options := range []string{"REPLICATE 1", "SYNC 1", "ASYNC", "REPLICATE 1 UNIQUE other"} {
			s.requireWaits(t, c, "ADDJOB q x 0 "+options, follower)
		}
		s.requireWaits(t, c, "ADDJOB limited x 0 REPLICATE 1", leader)
	})
}

func TestAdditionWaitsForTheSyncWhenThePeerIsGone(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := onSlowDisks(t, 2)
		s.nodes[1].Kill(t)
		s.requireWaits(t, s.c[0], "ADDJOB q x 0", 0)
	})
}

// A node that leaves keeps no copy of a new job.
func TestJobThatIsPassedOnWaitsForTheSyncOfItsHolder(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := onSlowDisks(t, 2)
		s.c[0].Expect("OK", "CLUSTER LEAVING yes")
		s.requireWaits(t, s.c[0], "ADDJOB q x 0 REPLICATE 1", 1)
	})
}

// A holder that missed the acknowledgement would take the job over, for example when a node stops.
func TestAcknowledgementsPassTheSyncForAnotherPeer(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := onSlowDisks(t, 3)
		s.c[0].Expect("OK", "CLUSTER LEAVING yes")
		servertest.Until(t, "the leaving is known", 5*time.Second, func() bool {
			return slices.ContainsFunc(s.c[1].Rows(), func(r servertest.Row) bool { return r.Is("leaving") })
		})
		id := s.c[1].Job("q", "x", "REPLICATE", "2")
		knows := func(node int) bool { return strings.Contains(s.c[node].Do("JSCAN", "BUSYLOOP", "LOCAL"), id) }
		require.True(t, knows(2))

		s.holdSyncs(t, 1, 2)
		s.c[0].Send("ADDJOB single x 0 REPLICATE 1\r\n")
		s.c[0].Silent(10 * time.Millisecond)
		s.c[1].Expect("1", "ACKJOB "+id)
		servertest.Until(t, "both holders forget the job", 200*time.Millisecond, func() bool { return !knows(1) && !knows(2) })
	})
}

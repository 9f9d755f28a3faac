//go:build integration

package clustered

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// fetch delivers the next job of a queue at a node, and returns its id with a token.
func (s *testCluster) fetch(node int, queue string) string {
	s.t.Helper()
	job := do(s.t, s.c[node], "GETJOB TIMEOUT 10000 WITHTOKEN FROM "+queue)[0].([]any)[0].([]any)
	return fmt.Sprint(job[1], ":", job[4])
}

// Each command of a job's life lands at the next node, and sees what the one before has done.
func TestCommandsRunAtTheOwner(t *testing.T) {
	t.Parallel()
	s := cluster(t, 4)
	for first := range s.c {
		for _, copies := range []string{"1", "2"} {
			queue, turn := fmt.Sprint("q", first, copies), first
			id := s.c[0].Job(queue, "x", "REPLICATE", copies, "RETRY", "60", "MAXTRIES", "2")
			next := func(want, command string) {
				t.Helper()
				turn++
				requireReplies(t, s.c[turn%4], want, command)
			}
			next("1", "DEQUEUE "+id)
			next("0", "DEQUEUE "+id)
			next("1", "ENQUEUE "+id)
			next("0", "ENQUEUE "+id)
			next("1", "PROMOTE "+id)
			old := s.fetch(first, queue)
			next("60", "WORKING "+old)
			next("1", "NACK "+old)
			next("0", "NACK "+old)
			latest := s.fetch((first+1)%4, queue)
			next("0", "ACKJOB "+old)
			next("60", "WORKING "+id)
			next("1", "NACK "+latest+" REASON second")
			next("0", "BURY "+id) // it is dead by MAXTRIES
			next("1", "KICKJOB "+id)
			next("0", "KICKJOB "+id)
			next("1", "BURY "+id)
			if first%2 == 0 {
				next("1", "ACKJOB "+id)
			} else {
				next("1", "FASTACK "+id)
			}
			next("0", "ACKJOB "+id)
			next("0", "NACK "+id)
		}
	}
}

// One command names jobs of all nodes, and a pipeline keeps its order.
func TestCommandIsSplit(t *testing.T) {
	t.Parallel()
	s := cluster(t, 3)
	var ids []string
	for i, c := range s.c {
		ids = append(ids, servertest.Each(c, make([]int, 500), func(int) []string { return strings.Fields(fmt.Sprint("ADDJOB q", i, " x 0 REPLICATE 1")) })...)
	}
	for i := range ids {
		ids[i] = ids[i][1:41]
	}
	all, one := strings.Join(ids, " "), ids[len(ids)-1]
	requireReplies(t, s.c[0], "1500 1 0 1499 PONG", "DEQUEUE "+all, "NACK "+one, "NACK "+one, "NACK "+all, "PING")
	requireReplies(t, s.c[0], "OK QUEUED QUEUED QUEUED [1 1 0]", "MULTI", "BURY "+one, "KICKJOB "+one, "KICKJOB "+one, "EXEC")
	next := do(t, s.c[0], "MULTI", "ACKJOB "+one, "ADDJOB next x 0", "EXEC")[3].([]any)
	require.EqualValues(t, 1, next[0])
	s.waitGone(one)
	requireReplies(t, s.c[1], "1499", "ACKJOB "+all)
}

// The owner's error reaches the client. Commands that add nothing work without memory.
func TestErrorsOfTheOwner(t *testing.T) {
	t.Parallel()
	s := cluster(t, 2)
	id := s.c[0].Job("q", "x", "REPLICATE", "1")
	s.fetch(0, "q")
	require.Contains(t, s.c[1].Do("NACK", id, "DELAY", "1", "GROUP"), "-ERR the groups of this queue do not take turns")
	s.c[1].Job("filler", "x", "REPLICATE", "1")
	requireReplies(t, s.c[1], "OK 1", "CONFIG SET maxmemory 1", "NACK "+id)
	requireReplies(t, s.c[0], "OK", "CONFIG SET maxmemory 1")
	s.fetch(0, "q")
	requireReplies(t, s.c[1], "1 1", "NACK "+id, "BURY "+id)
	requireReplies(t, s.c[1], "1 1", "KICKJOB "+id, "BURY "+id)
	requireReplies(t, s.c[0], "1", "KICK q")
}

func TestLimitedUserAtANodeWithoutACopy(t *testing.T) {
	t.Parallel()
	s := cluster(t, 2)
	own, foreign := s.c[0].Job("mail", "x", "REPLICATE", "1"), s.c[0].Job("secret", "x", "REPLICATE", "1")
	requireReplies(t, s.c[1], "OK OK", "ACL SETUSER w on >pw ~mail +@consume", "AUTH w pw")
	require.Contains(t, s.c[1].Do("DEQUEUE", own, foreign), "-NOPERM ")
	requireReplies(t, s.c[1], "1 1", "DEQUEUE "+own, "NACK "+own)
	require.Equal(t, "queued", s.state(0, foreign))
}

// A holder takes over from an owner that is gone, and counts the try.
func TestNackAfterTheOwnerIsGone(t *testing.T) {
	t.Parallel()
	s := cluster(t, 3)
	id := s.c[0].Job("q", "x", "REPLICATE", "2", "MAXTRIES", "1")
	delivery := s.fetch(0, "q")
	holder, stranger := 1, 2
	if s.state(holder, id) == "" {
		holder, stranger = stranger, holder
	}
	s.nodes[0].Stop(t)
	requireReplies(t, s.c[stranger], "1", "NACK "+delivery)
	s.eventually("the job is dead", func() bool { return s.state(holder, id) == "dead" })
}

func TestDeletedJobOfTheLeaderDoesNotRun(t *testing.T) {
	t.Parallel()
	s := cluster(t, 3)
	leader, followers := s.roles()
	requireReplies(t, leader, "OK", "QSET q ORDERED")
	for _, c := range []*servertest.Client{leader, followers[0]} {
		id := leader.Job("q", "x", "REPLICATE", "3")
		requireReplies(t, c, "1", "DELJOB "+id)
		requireReplies(t, leader, "0", "QLEN q")
		s.waitGone(id)
	}
}

// A follower takes turns as one node would, whichever queues are empty, and the jobs of an unread reply can still return.
func TestGetJobTakesTurnsAtAFollower(t *testing.T) {
	t.Parallel()
	s := cluster(t, 2)
	_, followers := s.roles()
	c := followers[0]
	requireReplies(t, c, "OK", "QSET limited* ACTIVE 100")
	for i := range 4 {
		c.Job("plain", fmt.Sprint("p", i))
		c.Job("limited", fmt.Sprint("l", i))
	}
	bodies := func(command string) (all []any) {
		jobs, _ := do(t, c, command)[0].([]any)
		for _, job := range jobs {
			all = append(all, job.([]any)[2])
		}
		return all
	}
	require.Equal(t, []any{"p0"}, bodies("GETJOB FROM plain limited"))
	require.Equal(t, []any{"l0", "p1", "l1"}, bodies("GETJOB COUNT 3 FROM limited-empty limited plain"))
	require.Equal(t, []any{"p2", "l2", "p3", "l3"}, bodies("GETJOB NOHANG COUNT 10 FROM plain empty limited"))
	require.Empty(t, bodies("GETJOB NOHANG FROM plain limited"))
	c.Job("plain", "last")
	require.Equal(t, []any{"last"}, bodies("GETJOB COUNT 2 FROM limited plain"))
}

// A queue is paused at one node, and then gets limits, so that its jobs go to the leader.
func TestPauseFollowsAQueueToTheLeader(t *testing.T) {
	t.Parallel()
	s := cluster(t, 2)
	leader, followers := s.roles()
	followers[0].Job("q", "x")
	requireReplies(t, followers[0], "out OK", "PAUSE q out", "QSET q ACTIVE 5")
	requireReplies(t, leader, "out <nil>", "PAUSE q state", "GETJOB NOHANG FROM q")
	requireReplies(t, leader, "none", "PAUSE q none")
	s.fetch(s.leader(), "q")
}

// The lists of an EXEC are held while it runs, so it cannot wait for the owner there.
func TestJobCommandBetweenListCommands(t *testing.T) {
	t.Parallel()
	s := cluster(t, 2)
	leader, followers := s.roles()
	id := followers[0].Job("q", "x", "REPLICATE", "1")
	requireReplies(t, leader, "OK QUEUED QUEUED QUEUED [0 1 0]", "MULTI", "LLEN list", "DEQUEUE "+id, "LLEN list", "EXEC")
	requireReplies(t, followers[0], "0", "QLEN q")
}

func TestSplitGetJobKeepsItsDatabase(t *testing.T) {
	t.Parallel()
	s := cluster(t, 2)
	_, followers := s.roles()
	c := followers[0]
	requireReplies(t, c, "OK", "QSET *limited ACTIVE 100")
	c.Job("plain", "of database 0")
	c.Job("limited", "of database 0")
	requireReplies(t, c, "OK <nil>", "SELECT 1", "GETJOB NOHANG COUNT 2 FROM plain limited")
}

func TestQueuePausedInDrainsAtAnyNode(t *testing.T) {
	t.Parallel()
	s := cluster(t, 2)
	s.c[0].Job("q", "x", "REPLICATE", "1")
	requireReplies(t, s.c[1], "in", "PAUSE q in bcast")
	requireReplies(t, s.c[1], "1", "ACKJOB "+s.fetch(1, "q"))
}

func TestLeaseThatEndsInAPauseIsATry(t *testing.T) {
	t.Parallel()
	s := cluster(t, 2)
	id := s.c[0].Job("q", "x", "REPLICATE", "2", "RETRY", "1", "MAXTRIES", "1")
	s.fetch(0, "q")
	requireReplies(t, s.c[0], "in", "PAUSE q in bcast")
	s.eventually("the job is dead", func() bool { return s.state(0, id) == "dead" && s.state(1, id) == "dead" })
}

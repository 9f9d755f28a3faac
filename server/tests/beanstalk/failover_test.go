package beanstalk

import (
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// leaveJobs brings jobs into each state but reserved. The result checks that they are unchanged.
func leaveJobs(c *client) (check func(*client)) {
	second, first, delayed, buried := c.insert(plainPut), c.insert(put(1, 0, hour, "x")), c.insert(plainPut), c.insert(plainPut)
	c.is("reserve-job "+delayed, reserved(delayed))
	c.is("release "+delayed+" 2 3600", "RELEASED")
	c.is("reserve-job "+buried, reserved(buried))
	c.is("bury "+buried+" 3", "BURIED")
	return func(c *client) {
		c.awaits("stats-job "+first, "state: ready")
		c.awaits("stats-job "+second, "state: ready")
		c.shows("stats-job "+delayed, "state: delayed", "pri: 2", "reserves: 1", "releases: 1")
		c.shows("stats-job "+buried, "state: buried", "pri: 3", "reserves: 1", "buries: 1")
		c.is("kick 9", "KICKED 1")
		c.is("kick 9", "KICKED 1")
		for _, job := range []string{first, delayed, buried, second} {
			c.is("reserve", reserved(job))
		}
		c.is(poll, "TIMED_OUT")
	}
}

func TestJobsOutlastARestart(t *testing.T) {
	t.Parallel()
	directives := []string{"--appendonly", "yes", "--aof-segment-size", "1mb", "--dir", t.TempDir()}
	s := start(t, directives...)
	check := leaveJobs(connect(t, s))
	s.Stop(t)
	check(connect(t, start(t, directives...)))
}

func TestJobsOutlastARollingRestart(t *testing.T) {
	t.Parallel()
	nodes := servertest.StartNodes(t, 3, withPort("--appendonly", "yes", "--aof-segment-size", "1mb")...)
	check := leaveJobs(connect(t, nodes.Followers(t)[0]))
	for range 3 {
		nodes.RestartLeader(t)
	}
	check(connect(t, nodes.Followers(t)[0]))
}

// execCluster starts three processes, and waits until they agree on a leader.
func execCluster(t *testing.T) (leader *servertest.Process, followers []*servertest.Process) {
	var all []*servertest.Process
	var clients []*servertest.Client
	for range 3 {
		p := servertest.Exec(t, withPort()...)
		all, clients = append(all, p), append(clients, p.Dial(t))
	}
	servertest.JoinAt(t, all[0].Addr, all[1].Addr, all[2].Addr)
	var i int
	servertest.Until(t, "the nodes agree on a leader", patience, func() bool {
		id := clients[0].ClusterInfo("cluster_leader")
		i = slices.IndexFunc(clients, func(c *servertest.Client) bool { return c.Self().ID == id })
		return i >= 0 && clients[1].ClusterInfo("cluster_leader") == id && clients[2].ClusterInfo("cluster_leader") == id
	})
	return all[i], slices.Concat(all[:i], all[i+1:])
}

func dialProcess(t *testing.T, p *servertest.Process) *client {
	m := regexp.MustCompile(`beanstalk=(\S+)`).FindStringSubmatch(p.Log())
	require.NotNil(t, m, "the log names the address")
	return dial(t, m[1])
}

func TestConnectionsOutlastTheLeader(t *testing.T) {
	t.Parallel()
	for name, signal := range map[string]os.Signal{"killed": os.Kill, "stopped": os.Interrupt} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			leader, followers := execCluster(t)
			c, working, waiting := dialProcess(t, followers[0]), dialProcess(t, followers[0]).only("work"), dialProcess(t, followers[1]).only("work")
			check := leaveJobs(c)
			job := working.insert(plainPut)
			working.is("reserve", reserved(job))
			waiting.send("reserve")
			c.awaits("stats-tube work", "current-waiting: 1")
			leader.Dial(t).Job("barrier", "its copies arrive after the earlier changes", "REPLICATE", "3", "SYNC", "3")

			require.NoError(t, leader.Cmd.Process.Signal(signal))
			leader.ExitCode(t)
			check(c)
			c.is("touch "+job, "NOT_FOUND")
			working.is("touch "+job, "TOUCHED")
			working.is("release "+job+" 0 0", "RELEASED")
			require.Equal(t, reserved(job), waiting.read())
			waiting.shows("stats-job "+job, "reserves: 2", "releases: 1", "timeouts: 0")
			waiting.is("delete "+job, "DELETED")
		})
	}
}

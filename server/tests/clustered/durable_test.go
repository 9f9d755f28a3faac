//go:build integration

package clustered

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/tests/servertest"
)

// restartProcess starts a broker again after its process has ended, with the same directory and ports.
func restartProcess(t *testing.T, p *servertest.Process, directives ...string) *servertest.Process {
	t.Helper()
	_, port, err := net.SplitHostPort(p.Addr)
	require.NoError(t, err)
	return servertest.ExecIn(t, p.Dir, append([]string{"--port", port}, directives...)...)
}

// With appendonly yes and appendfsync always, jobs survive if all nodes are killed at once. All copies are there, and
// each job is delivered once. Acknowledged jobs do not come back, and at-most-once jobs do not come again.
func TestAllKilled(t *testing.T) {
	t.Parallel()
	directives := []string{"--appendonly", "yes", "--appendfsync", "always", "--aof-segment-size", "1mb"}
	list := startProcesses(t, 3, directives...)
	s := dialAll(t, list)
	const n = 100
	s.c[0].Send(addjobs(n, "q", "REPLICATE", "3", "RETRY", "8"))
	left := map[string]bool{}
	for range n {
		left[jobID(t, s.c[0].Raw())] = true
	}
	for _, j := range decodeJobs(t, s.c[0].Do("GETJOB", "COUNT", "20", "FROM", "q")) {
		require.Equal(t, ":1\r\n", s.c[0].Do("ACKJOB", j.id))
		delete(left, j.id)
	}
	for _, j := range decodeJobs(t, s.c[0].Do("GETJOB", "COUNT", "20", "FROM", "q")) {
		require.True(t, left[j.id], "an acknowledged job is delivered")
	}
	delayed := s.c[1].Job("q", "delayed", "REPLICATE", "3", "DELAY", "1", "RETRY", "8")
	left[delayed] = true
	once := s.c[0].Job("once", "b", "REPLICATE", "1", "RETRY", "0")
	spent := s.c[0].Job("spent", "b", "REPLICATE", "1", "RETRY", "0")
	require.Equal(t, spent, getOne(t, s.c[0], "spent").id)
	for _, c := range s.c {
		require.Equal(t, "+OK\r\n", c.Do("CLUSTER", "SAVECONFIG"), "the node must know the others after its restart")
	}
	var all sync.WaitGroup
	for _, p := range list {
		all.Go(func() { _ = p.Cmd.Process.Kill() })
	}
	all.Wait()
	for i, p := range list {
		p.ExitCode(t)
		list[i] = restartProcess(t, p, directives...)
	}
	ids := s.ids
	s = dialAll(t, list)
	require.Equal(t, ids, s.ids)
	servertest.Whole(t, s.c...)
	for id := range left {
		require.Equal(t, 3, s.copies(id))
	}
	seen := map[string]bool{}
	s.eventually("all remaining jobs are delivered", func() bool {
		for _, j := range decodeJobs(t, s.c[1].Do("GETJOB", "NOHANG", "COUNT", "100", "FROM", "q")) {
			require.True(t, left[j.id], "an acknowledged or unknown job is delivered")
			require.False(t, seen[j.id], "twice")
			seen[j.id] = true
			require.Equal(t, ":1\r\n", s.c[1].Do("ACKJOB", j.id))
		}
		return len(seen) == len(left)
	})
	require.Equal(t, once, getOne(t, s.c[2], "once").id, "an at-most-once job that was not delivered")
	s.c[2].Do("ACKJOB", once)
	for _, c := range s.c {
		getNone(t, c, "spent")
	}
	s.c[0].Do("ACKJOB", spent)
	s.waitEmpty()
}

// stallingDisk is a file system that can delay all syncs.
type stallingDisk struct {
	*memfs.FS
	mu   sync.Mutex
	gate chan struct{} // closed: syncs do not wait
}

func newStallingDisk() *stallingDisk {
	s := &stallingDisk{FS: memfs.New(), gate: make(chan struct{})}
	close(s.gate)
	s.OnOp(func(o memfs.Op) error {
		if o.Kind == memfs.Sync {
			s.mu.Lock()
			gate := s.gate
			s.mu.Unlock()
			<-gate
		}
		return nil
	})
	return s
}

// stall makes syncs wait until the returned function is called.
func (s *stallingDisk) stall() (end func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	gate := make(chan struct{})
	s.gate = gate
	return sync.OnceFunc(func() { close(gate) })
}

// startOnDisk starts a node whose log is in this file system.
func startOnDisk(t *testing.T, fs *memfs.FS, policy string) *servertest.Server {
	t.Helper()
	return servertest.StartWith(t, func(o *server.Options) { o.LogFS = fs },
		"--appendonly", "yes", "--appendfsync", policy, "--aof-segment-size", "4mb")
}

// waitLogsReady waits until all logs have reserved their disk space, as they do when they start.
func (s *testCluster) waitLogsReady() {
	s.t.Helper()
	for _, c := range s.c {
		id := c.Job("ready", "", "REPLICATE", strconv.Itoa(len(s.c)))
		require.Equal(s.t, ":1\r\n", c.Do("ACKJOB", id))
	}
	s.waitEmpty()
}

// If the policy of a replica's log is always, the replica confirms its copy only after the sync.
func TestConfirmationWaitsForTheLog(t *testing.T) {
	t.Parallel()
	for policy, waits := range map[string]bool{"always": true, "everysec": false, "no": false} {
		t.Run(policy, func(t *testing.T) {
			t.Parallel()
			disk := newStallingDisk()
			nodes := []*servertest.Server{servertest.Start(t), startOnDisk(t, disk.FS, policy)}
			servertest.Join(t, nodes...)
			s := connect(t, nodes)
			s.waitLogsReady()
			end := disk.stall()
			t.Cleanup(end)
			c := s.c[0]
			c.Send(string(servertest.Command("ADDJOB", "q", "b", "0", "REPLICATE", "2")))
			if waits {
				c.Silent(200 * time.Millisecond)
				reply := s.nodes[0].Dial(t).Do("ADDJOB", "q", "b", "100", "REPLICATE", "2")
				require.True(t, strings.HasPrefix(reply, "-NOREPL Timeout reached before replicating"), reply)
				end()
			}
			job := jobID(t, c.Raw())
			require.Equal(t, 2, s.copies(job))
			end()
			c.Do("ACKJOB", job)
			s.waitEmpty()
		})
	}
}

// The reply to an ADDJOB with copies waits for the log of the node itself too.
func TestOriginWaitsForItsLog(t *testing.T) {
	t.Parallel()
	disk := newStallingDisk()
	nodes := []*servertest.Server{startOnDisk(t, disk.FS, "always"), servertest.Start(t), servertest.Start(t)}
	servertest.Join(t, nodes...)
	s := connect(t, nodes)
	s.waitLogsReady()
	end := disk.stall()
	t.Cleanup(end)
	s.c[0].Send(addjobs(3, "q", "REPLICATE", "3"))
	s.eventually("the other nodes have the jobs", func() bool { return infoNumber(t, s.c[1], "registered_jobs") == 3 })
	s.c[0].Silent(200 * time.Millisecond)
	end()
	for range 3 {
		jobID(t, s.c[0].Raw())
	}
}

// A node with a full disk takes no copies. Another node takes them.
func TestFullDiskTakesNoCopies(t *testing.T) {
	t.Parallel()
	disk := memfs.New()
	nodes := []*servertest.Server{servertest.Start(t), startOnDisk(t, disk, "always"), servertest.Start(t)}
	servertest.Join(t, nodes...)
	s := connect(t, nodes)
	disk.SetCapacity(1)
	body := strings.Repeat("x", 1<<20)
	s.eventually("the disk is full", func() bool {
		return strings.HasPrefix(s.c[1].Do("ADDJOB", "full", body, "0", "REPLICATE", "1"), "-MISCONF")
	})
	for i := range 10 {
		id := s.c[0].Job("q", fmt.Sprint(i, body), "REPLICATE", "2")
		require.Empty(t, s.state(1, id))
		require.Equal(t, "active", s.state(2, id))
	}
	require.Regexp(t, noSpace, s.c[0].Do("ADDJOB", "q", body, "0", "REPLICATE", "3"))
}

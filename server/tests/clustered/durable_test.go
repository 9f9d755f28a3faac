package clustered

import (
	"fmt"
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
		servertest.RunVirtual(t, policy, func(t *testing.T) {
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
			job := servertest.JobID(t, c.Raw())
			require.Equal(t, 2, s.copies(job))
			end()
			c.Do("ACKJOB", job)
			s.waitEmpty()
		})
	}
}

// The reply to an ADDJOB with copies waits for the log of the node itself too.
func TestOriginWaitsForItsLog(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		disk := newStallingDisk()
		nodes := []*servertest.Server{startOnDisk(t, disk.FS, "always"), servertest.Start(t), servertest.Start(t)}
		servertest.Join(t, nodes...)
		s := connect(t, nodes)
		s.waitLogsReady()
		end := disk.stall()
		t.Cleanup(end)
		s.c[0].Send(servertest.AddJobs(3, "q", "REPLICATE", "3"))
		s.eventually("the other nodes have the jobs", func() bool { return s.c[1].InfoNumber("registered_jobs") == 3 })
		s.c[0].Silent(200 * time.Millisecond)
		end()
		for range 3 {
			servertest.JobID(t, s.c[0].Raw())
		}
	})
}

// A node with a full disk takes no copies. Another node takes them.
func TestFullDiskTakesNoCopies(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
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
	})
}

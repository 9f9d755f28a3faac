//go:build integration

package clustered

import (
	"net"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// adder adds jobs one after the other, and measures how long each takes.
type adder struct {
	ids     []string
	slowest time.Duration
	err     error
}

// run adds jobs until stop is closed.
func (a *adder) run(addr string, stop <-chan struct{}) {
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		a.err = err
		return
	}
	defer func() { _ = nc.Close() }()
	command, reply := servertest.Command("ADDJOB", "q", "b", "0", "RETRY", "60"), make([]byte, 512)
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-stop:
			return
		case <-tick.C:
		}
		start := time.Now()
		_ = nc.SetDeadline(start.Add(waitTimeout))
		if _, a.err = nc.Write(command); a.err != nil {
			return
		}
		n, err := nc.Read(reply)
		if err != nil || n < 2 || reply[0] != '+' {
			a.err = &net.OpError{Op: string(reply[:n]), Err: err}
			return
		}
		a.ids = append(a.ids, string(reply[1:n-2]))
		a.slowest = max(a.slowest, time.Since(start))
	}
}

// load adds jobs for some time: at nodes, and for comparison at control, a cluster without faults. It returns the IDs
// of the jobs at nodes, and the longest time that a job took at each.
func load(t *testing.T, d time.Duration, nodes, control []*servertest.Process) (ids []string, slowest, slowestControl time.Duration) {
	t.Helper()
	stop := make(chan struct{})
	adders := make([]adder, len(nodes)+len(control))
	var all sync.WaitGroup
	for i, p := range slices.Concat(nodes, control) {
		all.Go(func() { adders[i].run(p.Addr, stop) })
	}
	<-time.After(d)
	close(stop)
	all.Wait()
	for i, a := range adders {
		require.NoError(t, a.err)
		if i < len(nodes) {
			ids, slowest = append(ids, a.ids...), max(slowest, a.slowest)
		} else {
			slowestControl = max(slowestControl, a.slowest)
		}
	}
	require.NotEmpty(t, ids)
	return ids, slowest, slowestControl
}

// If one of three nodes is frozen or killed, an ADDJOB with default options takes at most 200 ms longer than in a
// cluster without faults. A busy machine can delay only one of the clusters, so one good result is enough. The third node
// gets its copies when it is back; TestReturningNodeGetsItsCopiesSoon checks in virtual time how soon.
func TestOneOfThreeIsAway(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"frozen", "killed"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var late time.Duration
			for range 8 {
				late = oneNodeAway(t, name == "frozen")
				if late < 200*time.Millisecond {
					return
				}
			}
			require.Less(t, late, 200*time.Millisecond)
		})
	}
}

// oneNodeAway freezes or kills one of three nodes for some time. It returns how much longer the slowest ADDJOB took
// than in a cluster without faults.
func oneNodeAway(t *testing.T, frozen bool) (late time.Duration) {
	t.Helper()
	list, control := startProcesses(t, 3), startProcesses(t, 2)
	s := dialAll(t, list)
	require.Equal(t, "+OK\r\n", s.c[2].Do("CLUSTER", "SAVECONFIG"), "the node must know the others after its restart")
	if frozen {
		require.NoError(t, list[2].Cmd.Process.Signal(syscall.SIGSTOP))
		t.Cleanup(func() { _ = list[2].Cmd.Process.Signal(syscall.SIGCONT) })
	} else {
		list[2].Kill(t)
	}
	ids, slowest, slowestControl := load(t, 1200*time.Millisecond, list[:2], control)
	t.Logf("%d jobs added; the slowest took %s, in the cluster without faults %s", len(ids), slowest, slowestControl)
	late = slowest - slowestControl
	if frozen {
		require.NoError(t, list[2].Cmd.Process.Signal(syscall.SIGCONT))
	} else {
		list[2] = restartProcess(t, list[2])
		s.c[2] = list[2].Dial(t)
	}
	back := time.Now()
	_, slowest, slowestControl = load(t, 800*time.Millisecond, list[:2], control)
	t.Logf("after the node is back, the slowest took %s, in the cluster without faults %s", slowest, slowestControl)
	for _, id := range ids {
		servertest.Until(t, "the third copy", waitTimeout, func() bool { return showJob(t, s.c[2], id) != nil })
	}
	t.Logf("all copies existed %s after the node was back", time.Since(back))
	return max(late, slowest-slowestControl)
}

//go:build integration

package compose_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
)

const (
	askTimeout = 3 * time.Second
	pollEvery  = 100 * time.Millisecond // between two checks of a condition
)

// cluster has the current addresses of the nodes. A port from a range changes with each start of the container, and when
// it connects to its network again.
type cluster struct {
	p    *project
	list atomic.Pointer[[]container]
}

// newCluster returns the cluster of a fresh clone. Its image is built, and nothing runs yet.
func newCluster(t *testing.T) *cluster {
	p := newProject(t)
	p.checkOut()
	p.build(root)
	return &cluster{p: p}
}

// refresh returns the nodes that Docker has now.
func (f *cluster) refresh() []container {
	list := f.p.containers()
	f.list.Store(&list)
	return list
}

// addrs returns the addresses for clients.
func (f *cluster) addrs() (addrs []string) {
	for _, c := range *f.list.Load() {
		if c.addr != "" {
			addrs = append(addrs, c.addr)
		}
	}
	return addrs
}

// node returns the node with this number.
func (f *cluster) node(number int) container {
	f.p.t.Helper()
	for _, c := range f.refresh() {
		if c.number == number {
			return c
		}
	}
	require.FailNow(f.p.t, "unknown node", "%d", number)
	return container{}
}

// ask sends a command to a node, and returns the reply as text.
func ask(addr string, args ...any) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	c := connect(addr)
	defer func() { _ = c.Close() }()
	v, err := c.Do(ctx, args...).Result()
	return fmt.Sprint(v), err
}

// must is ask for a command that must succeed.
func must(t *testing.T, addr string, args ...any) string {
	t.Helper()
	text, err := ask(addr, args...)
	require.NoError(t, err, "%v", args)
	return text
}

// field returns the value of a line "key:value" in INFO or CLUSTER INFO.
func field(text, key string) string {
	for line := range strings.Lines(text) {
		if v, ok := strings.CutPrefix(strings.TrimSpace(line), key+":"); ok {
			return v
		}
	}
	return ""
}

// eventually waits until condition returns "", and returns how long that took. Until then, condition returns what is
// missing.
func eventually(t *testing.T, within time.Duration, what string, condition func() string) time.Duration {
	t.Helper()
	begun := time.Now()
	for {
		missing := condition()
		took := time.Since(begun)
		if missing == "" {
			return took
		}
		require.Less(t, took, within, "%s: %s", what, missing)
		time.Sleep(pollEvery)
	}
}

// waitConnected waits until n nodes run, and each can reach all others.
func (f *cluster) waitConnected(n int, within time.Duration) time.Duration {
	f.p.t.Helper()
	return eventually(f.p.t, within, "the nodes are connected", func() string {
		nodes := f.refresh()
		if len(nodes) != n {
			return fmt.Sprintf("%d containers of %d", len(nodes), n)
		}
		for _, c := range nodes {
			if missing := c.connected(n); missing != "" {
				return missing
			}
		}
		return ""
	})
}

// connected returns "" if the node knows n nodes and reaches all others. If not, it returns what is missing.
func (c container) connected(n int) string {
	if c.addr == "" {
		return c.name + " has no port"
	}
	ctx, cancel := context.WithTimeout(context.Background(), askTimeout)
	defer cancel()
	askNode := func(command ...string) (string, error) { return process.Ask(ctx, c.addr, command...) }
	if err := process.CheckReady(askNode, n); err != nil {
		return fmt.Sprintf("%s: %v", c.name, err)
	}
	return ""
}

// waitEmpty waits until no node has a job.
func (f *cluster) waitEmpty(within time.Duration) time.Duration {
	f.p.t.Helper()
	return eventually(f.p.t, within, "the nodes have no jobs", func() string {
		for _, c := range f.refresh() {
			if left, err := c.jobs(); err != nil || left != "0" {
				jobs, _ := ask(c.addr, "JSCAN", "0", "COUNT", "1000", "REPLY", "all")
				return fmt.Sprintf("%s has %s jobs, %v: %.2000s", c.name, left, err, jobs)
			}
		}
		return ""
	})
}

// drain makes the node leave, and waits until it has no jobs.
func (c container) drain(t *testing.T) time.Duration {
	t.Helper()
	require.Equal(t, "OK", must(t, c.addr, "CLUSTER", "LEAVING", "yes"))
	return eventually(t, startTimeout, "the leaving node has no jobs", func() string {
		left, err := c.jobs()
		if err != nil {
			return err.Error()
		}
		return strings.TrimPrefix(left, "0")
	})
}

// jobs returns the number of jobs that the node has.
func (c container) jobs() (string, error) {
	info, err := ask(c.addr, "INFO", "jobs")
	return field(info, "registered_jobs"), err
}

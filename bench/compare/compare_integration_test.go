//go:build integration

package compare

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Every part except "redis", which chooses its systems, works for every system.
func TestRun(t *testing.T) {
	t.Parallel()
	all := systems(t)
	var progress bytes.Buffer
	r, err := Run(t.Context(), Options{
		Systems: all, Parts: Parts[:slices.Index(Parts, "redis")], Dir: t.TempDir(), Runs: 2, Jobs: 500, Clients: 4, Stored: 1000, Steps: []int{1000, 3000},
		Wide: 50, Waiting: 5, Rate: 2000, Seconds: 1, Progress: &progress,
	})
	require.NoError(t, err)
	require.Len(t, r.Throughput, 6, "three phases at two depths")
	for _, row := range r.Throughput {
		require.Len(t, row.Cells, len(all))
		for _, c := range row.Cells {
			require.Len(t, c.Ratio.All, 2)
			require.Positive(t, c.Rate.Min)
		}
		require.Equal(t, 1.0, row.Cells[0].Ratio.Median, "disqo to itself")
	}
	require.Len(t, r.Memory, len(all))
	require.Len(t, r.Delivery, len(all))
	require.Len(t, r.Growth, 2*len(all))
	require.Len(t, r.Breadth, 3+2*3, "of disqo: three cases of breadth, and three of groups at two depths")
	for _, w := range r.Breadth {
		require.Len(t, w.ProduceRatio.All, 2)
		require.Positive(t, w.ConsumeRatio.Min)
	}
	for _, v := range r.Recovery {
		require.Equal(t, 1008, v.Jobs, "whole batches")
		require.Positive(t, v.LogBytes)
	}
	lines := strings.Split(progress.String(), "\n")
	require.Contains(t, lines[0], "disqo")
	require.Contains(t, lines[len(all)], all[1].Name, "another goes first in the second run")
	for _, part := range []string{"both", "memory", "delivery", "recovery", "growth", "breadth"} {
		require.Contains(t, r.String(), part)
	}
	text, err := json.Marshal(r)
	require.NoError(t, err)
	require.Contains(t, string(text), `"phase":"both"`)
}

// All systems work with each policy of the log.
func TestPolicies(t *testing.T) {
	t.Parallel()
	all := systems(t)
	for _, policy := range policies[1:] {
		r, err := Run(t.Context(), Options{Systems: all, Dir: t.TempDir(), Runs: 1, Policy: policy, Jobs: 200, Depths: []int{16}, Clients: 4})
		require.NoError(t, err)
		require.Len(t, r.Throughput, 3)
	}
}

// Three nodes make a cluster, and its jobs have three copies.
func TestNodes(t *testing.T) {
	t.Parallel()
	all, err := ParseSystems("disqo=" + servertest.Binary(t))
	require.NoError(t, err)
	r, err := Run(t.Context(), Options{Systems: all, Parts: []string{"throughput", "recovery"}, Dir: t.TempDir(), Runs: 1, Nodes: 3, Jobs: 500, Clients: 3, Stored: 100})
	require.NoError(t, err)
	require.Len(t, r.Throughput, 6)
	require.Len(t, r.Recovery, 1, "of one node: it is its own log that is loaded")
}

// Redis is measured with replicas, and NATS as a cluster.
func TestOtherClusters(t *testing.T) {
	t.Parallel()
	servertest.Need(t, "redis-server")
	servertest.Need(t, "nats-server")
	all, err := ParseSystems("list,nats")
	require.NoError(t, err)
	o := Options{Systems: all, Dir: t.TempDir(), Runs: 1, Nodes: 3, Jobs: 101, Depths: []int{3}, Clients: 3}
	_, err = Run(t.Context(), o)
	require.ErrorContains(t, err, "only with the policy everysec")
	o.Policy = everySecond
	r, err := Run(t.Context(), o)
	require.NoError(t, err)
	require.Len(t, r.Throughput, 3)
	for _, row := range r.Throughput {
		require.Positive(t, row.Cells[1].Ratio.Min)
	}
}

// The part "redis" chooses its own setups, and adds Redis to each.
func TestAgainstRedis(t *testing.T) {
	t.Parallel()
	servertest.Need(t, "redis-server")
	all, err := ParseSystems("disqo=" + servertest.Binary(t) + ",list")
	require.NoError(t, err)
	o := Options{Systems: all, Parts: []string{"redis"}, Dir: t.TempDir(), Runs: 1, Jobs: 100, Clients: 3}
	_, err = Run(t.Context(), o)
	require.ErrorContains(t, err, "leave out list")
	o.Systems = all[:1]
	r, err := Run(t.Context(), o)
	require.NoError(t, err)
	require.Len(t, r.Redis, 5)
	require.True(t, r.Redis[4].Primary)
	require.Contains(t, r.String(), "ZADD and ZPOPMIN")
	require.Equal(t, []string{"disqo", "redis", "redis-wait"}, r.Redis[0].Systems)
	require.Positive(t, r.Redis[0].Throughput[0].Cells[2].Ratio.Min)
	require.Contains(t, r.String(), "LPUSH and BRPOP")
}

func TestAgainstBeanstalkd(t *testing.T) {
	t.Parallel()
	servertest.Need(t, "beanstalkd")
	all, err := ParseSystems("disqo=" + servertest.Binary(t))
	require.NoError(t, err)
	o := Options{Systems: all, Parts: []string{"beanstalk"}, Dir: t.TempDir(), Runs: 1, Jobs: 100, Clients: 3}
	r, err := Run(t.Context(), o)
	require.NoError(t, err)
	require.Equal(t, []string{"disqo", "beanstalkd"}, r.Beanstalk.Systems)
	require.Len(t, r.Beanstalk.Throughput, 6, "three phases at two depths")
	require.Positive(t, r.Beanstalk.Throughput[0].Cells[1].Ratio.Min)
	require.Contains(t, r.String(), "reserve with delete")
	o.Nodes = 3
	_, err = Run(t.Context(), o)
	require.ErrorContains(t, err, "starts one node")
}

// Lists are measured at the leader and through another node.
func TestForwarded(t *testing.T) {
	t.Parallel()
	all, err := ParseSystems("disqo-pops=" + servertest.Binary(t) + ",forwarded=" + servertest.Binary(t))
	require.NoError(t, err)
	o := Options{Systems: all, Parts: []string{"throughput", "edits"}, Dir: t.TempDir(), Runs: 1, Jobs: 200, Clients: 3, Stored: 100}
	_, err = Run(t.Context(), o)
	require.ErrorContains(t, err, "forwarded needs at least two nodes")
	o.Nodes = 3
	r, err := Run(t.Context(), o)
	require.NoError(t, err)
	require.Len(t, r.Throughput, 6)
	require.Len(t, r.Edits, 4, "two commands for two systems")
	for _, e := range r.Edits {
		require.Positive(t, e.Ratio.Min)
	}
	require.Contains(t, r.String(), "LINSERT")
}

// A broker that already runs can be measured.
func TestRunning(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	all, err := ParseSystems("disqo@" + s.Addr)
	require.NoError(t, err)
	r, err := Run(t.Context(), Options{Systems: all, Dir: t.TempDir(), Runs: 1, Jobs: 500, Depths: []int{4}})
	require.NoError(t, err)
	require.Len(t, r.Throughput, 3)
	require.Equal(t, "0", s.Dial(t).Info("jobs", "registered_jobs"))
}

// systems returns the broker and the systems that it is compared with.
func systems(t *testing.T) []System {
	t.Helper()
	others := []string{"list", "stream", "beanstalkd"}
	for _, name := range others {
		servertest.Need(t, kinds[name].program)
	}
	all, err := ParseSystems("disqo=" + servertest.Binary(t) + "," + strings.Join(others, ","))
	require.NoError(t, err)
	return all
}

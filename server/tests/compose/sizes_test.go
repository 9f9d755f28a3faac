//go:build integration

package compose_test

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// scalableFile works with one, two, three and five nodes. While the cluster grows, and shrinks as the manual says, its first node
// refuses no job and loses none. TestCompose has the start with three nodes.
func TestSizes(t *testing.T) {
	f := newCluster(t)
	p := f.p
	p.write(".env", settings+p.useScalable())
	for _, size := range []int{5, 2} {
		p.scale(size)
		f.checkSize(size)
		p.mustCompose("down", "-v")
	}
	p.scale(1)
	f.checkSize(1)

	stopAdding := keepAdding(t, f.node(1).addr)
	p.scale(2)
	f.checkSize(2)
	f.restartSecondOfTwo()
	for _, size := range []int{3, 5} {
		p.scale(size)
		f.checkSize(size)
	}
	for _, size := range []int{3, 2} {
		f.shrink(size)
		f.checkSize(size)
	}
	f.restartSecondOfTwo()
	f.shrink(1)
	f.checkSize(1)
	added := stopAdding()

	c := servertest.Dial(t, f.node(1).addr)
	var fetched []string
	eventually(t, drainTimeout, "all jobs come", func() string {
		for _, job := range servertest.DecodeJobs(t, c.Do("GETJOB", "NOHANG", "COUNT", "1000", "FROM", queue)) {
			fetched = append(fetched, job.ID)
		}
		if len(fetched) < len(added) {
			return fmt.Sprint(len(fetched), " of ", len(added))
		}
		return ""
	})
	require.ElementsMatch(t, added, fetched)
}

// keepAdding adds jobs with default options at one node. stop fails the test if the node has refused one, and returns their IDs.
func keepAdding(t *testing.T, addr string) (stop func() []string) {
	ctx, cancel := context.WithCancel(t.Context())
	var producer sync.WaitGroup
	var ids []string
	var refusal error
	producer.Go(func() {
		c := redis.NewClient(&redis.Options{Addr: addr, MaxRetries: -1, ReadTimeout: startTimeout})
		defer func() { _ = c.Close() }()
		for pace := time.Tick(addEvery); ctx.Err() == nil; <-pace {
			id, err := c.Do(context.WithoutCancel(ctx), "ADDJOB", queue, "body", 0).Text()
			if err != nil {
				refusal = fmt.Errorf("at %s: %w", time.Now().Format(time.StampMilli), err)
				return
			}
			ids = append(ids, id)
		}
	})
	t.Cleanup(producer.Wait)
	return func() []string {
		cancel()
		producer.Wait()
		require.NoError(t, refusal)
		return ids
	}
}

// checkSize waits until so many nodes are ready, and have the majority rule if they are three or more. Then it adds a job at each node,
// and fetches it at the next one.
func (f *cluster) checkSize(size int) {
	t := f.p.t
	t.Helper()
	t.Logf("%s: %d nodes", time.Now().Format(time.StampMilli), size)
	f.waitConnected(size, startTimeout)
	f.waitReady()
	voters := "0"
	if size >= 3 {
		voters = strconv.Itoa(size)
	}
	nodes := f.refresh()
	for _, c := range nodes {
		eventually(t, startTimeout, c.name+" is healthy, and has "+voters+" voters", func() string {
			if info := must(t, c.addr, "INFO"); field(info, "health") != "ok" || field(info, "cluster_voters") != voters {
				return fmt.Sprint(field(info, "health"), " ", field(info, "health_reason"), ", voters: ", field(info, "cluster_voters"))
			}
			return ""
		})
	}
	for i, c := range nodes {
		id := servertest.Dial(t, c.addr).Job("sizes", "body")
		next := servertest.Dial(t, nodes[(i+1)%size].addr)
		require.Equal(t, id, next.GetOne("sizes").ID)
		next.Expect("1", "ACKJOB "+id)
	}
}

// restartSecondOfTwo stops the second node for longer than the first one could work if it needed a majority.
func (f *cluster) restartSecondOfTwo() {
	second := f.node(2).id
	f.p.docker("stop", second)
	c := servertest.Dial(f.p.t, f.node(1).addr)
	id := c.Job("timer", "body", "DELAY", "3")
	require.Equal(f.p.t, id, c.GetOne("timer").ID)
	c.Expect("1", "ACKJOB "+id)
	f.p.start(second)
	f.checkSize(2)
}

// shrink follows the manual to remove the nodes with the highest numbers.
func (f *cluster) shrink(size int) {
	t := f.p.t
	var ids []string
	for _, c := range f.refresh()[size:] {
		ids = append(ids, must(t, c.addr, "CLUSTER", "MYID"))
		c.drain(t)
	}
	f.p.scale(size)
	for _, id := range ids {
		servertest.Dial(t, f.node(1).addr).Expect("OK", "CLUSTER FORGET "+id)
	}
}

//go:build integration

package clustered

import (
	"context"
	"sync"
	"testing"

	"github.com/disqo/disqo/server/tests/seed"
	"github.com/disqo/disqo/server/tests/servertest"
)

// Workers at all nodes fail in every way, while each node is restarted. They never exceed a limit, and finish each job.
func TestLimitsHoldForWorkersAtAllNodes(t *testing.T) {
	t.Parallel()
	for _, setup := range []struct {
		name       string
		size       int
		appendOnly string
	}{{"three nodes", 3, "no"}, {"three nodes with logs", 3, "yes"}, {"five nodes", 5, "no"}} {
		servertest.RunVirtual(t, setup.name, func(t *testing.T) {
			directives := []string{"--appendonly", setup.appendOnly, "--aof-segment-size", "1mb"}
			s := cluster(t, setup.size, directives...)
			for _, q := range limitedQueues {
				s.c[1].Expect("OK", "QSET "+q.name+" RETRY 1 BACKOFF 1 1 "+q.settings)
			}
			c := &crew{rng: seed.Rand(t), tried: map[numberedJob]bool{}, done: map[numberedJob]bool{}}
			ctx, cancel := context.WithCancel(t.Context())
			var workers sync.WaitGroup
			stop := func() { cancel(); workers.Wait() }
			defer stop()
			for i := range workerCount {
				addr := s.nodes[i%len(s.nodes)].Addr
				workers.Go(func() { c.work(ctx, t, addr, i%2 == 0) })
			}
			added := addRound(s, 0)
			for i, p := range s.nodes {
				before := added
				added += addRound(s, i+1)
				s.eventually("the workers go on", func() bool { return c.countDone() > before*3/4 })
				p.Stop(t)
				s.restart(i)
				servertest.Whole(t, s.c...)
			}
			servertest.Until(t, "all jobs are done", emptyTimeout, func() bool { return c.countDone() == added })
			s.waitEmpty()
			stop()
			c.check(t)
		})
	}
}

package torture

import (
	"context"
	"sync"
	"time"

	"github.com/disqo/disqo/server/resp/respconn"
)

// prober adds one job after another at one node. It measures the longest time between two replies.
type prober struct {
	mu    sync.Mutex
	last  time.Time     // time of the latest reply
	worst time.Duration // longest time since the latest restart
	added []string      // ids of the jobs since the latest restart
}

const (
	probeTimeout = 5 * time.Second // timeout of an ADDJOB; much longer than probeBound, so that late replies are measured
	probeJob     = "5000"          // timeout of an ADDJOB for its copies, in milliseconds
)

// run probes node i until ctx ends.
func (b *prober) run(ctx context.Context, ns *nodes, i int) {
	var c *respconn.Conn
	tick := time.NewTicker(probePause)
	defer tick.Stop()
	for {
		if c == nil {
			c, _ = ns.dial(ctx, i, hasty.timeout)
		}
		if c != nil {
			c.Timeout = probeTimeout
			id, err := c.DoText("ADDJOB", clusterQueue, "probe", probeJob)
			switch {
			case err == nil:
				b.jobAdded(id)
			case !respconn.IsErrorReply(err):
				_ = c.Close()
				c = nil
			}
		}
		select {
		case <-ctx.Done():
			if c != nil {
				_ = c.Close()
			}
			return
		case <-tick.C:
		}
	}
}

// jobAdded records a reply to ADDJOB.
func (b *prober) jobAdded(id string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	b.worst = max(b.worst, now.Sub(b.last))
	b.last = now
	b.added = append(b.added, id)
}

// restart returns the longest time without a reply since the latest restart, up to now, and the ids of the jobs that
// were added.
func (b *prober) restart() (worst time.Duration, added []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	worst = max(b.worst, time.Since(b.last))
	added = b.added
	b.worst = 0
	b.added = nil
	return worst, added
}

package client

import (
	"context"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client/internal/pace"
)

// hold is the connection that has fetched some held jobs. They return to their queues when it closes. So nothing else uses it meanwhile,
// and it sends PING for load balancers that close idle connections.
type hold struct {
	conn *redis.Conn // nil: the fetch was not even tried

	mu    sync.Mutex
	jobs  int
	timer *time.Timer // of the next PING
}

// takeFrom prepares a fetch. The connection is chosen at its first command.
func (h *hold) takeFrom(pool *redis.Client) *redis.Conn {
	h.giveBack() // an earlier try has found no connection
	h.conn = pool.Conn()
	return h.conn
}

func (h *hold) giveBack() {
	if h.conn != nil {
		_ = h.conn.Close()
	}
}

// keepFor keeps the connection until release has been called for each job.
func (h *hold) keepFor(jobs int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.jobs = jobs
	h.planPing()
}

// planPing gives the connection back to its pool if it holds no job. The caller holds mu.
func (h *hold) planPing() {
	if h.jobs == 0 {
		h.giveBack()
		return
	}
	h.timer = time.AfterFunc(pace.Ping, h.ping)
}

// ping waits long for its reply, because a timeout closes the connection. It fails at once if the client is closed.
func (h *hold) ping() {
	ctx, cancel := context.WithTimeout(context.Background(), usualLease)
	defer cancel()
	_ = h.conn.Ping(ctx).Err() // the leases find out if the jobs are lost
	h.mu.Lock()
	defer h.mu.Unlock()
	h.planPing()
}

func (h *hold) release() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.jobs--
	if h.jobs == 0 && h.timer.Stop() { // otherwise a PING is under way
		h.planPing()
	}
}

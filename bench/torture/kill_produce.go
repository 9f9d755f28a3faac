package torture

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/disqo/disqo/server/resp/respconn"
)

// killProducer adds jobs in pipelines of random length.
type killProducer struct {
	check   *Checker
	backlog int
	rng     *rand.Rand
	body    []byte
	batch   []uint64
}

const (
	pipelineMax    = 32
	backlogPoll    = time.Millisecond
	onceShare      = 16  // one of so many jobs is at-most-once
	longLivedShare = 128 // one of so many jobs is long-lived
	delayedShare   = 32  // one of so many jobs is delayed
)

func (p *killProducer) run(ctx context.Context, c *respconn.Conn, r *killRun) error {
	wait := time.NewTicker(backlogPoll)
	defer wait.Stop()
	for {
		for p.check.Due() >= p.backlog {
			select {
			case <-ctx.Done():
				return nil
			case <-r.ending:
				return nil
			case <-wait.C:
			}
		}
		if ctx.Err() != nil {
			return nil
		}
		if err := p.add(c); err != nil {
			return err
		}
	}
}

// add sends a pipeline of jobs and reads the replies. If a reply does not arrive, it stays unknown whether the job was
// added.
func (p *killProducer) add(c *respconn.Conn) error {
	p.batch = p.batch[:0]
	for range 1 + p.rng.IntN(pipelineMax) {
		once := p.rng.IntN(onceShare) == 0
		n := p.check.Send(once)
		p.batch = append(p.batch, n)
		p.body = appendBody(p.body[:0], n)
		switch body := string(p.body); {
		case once:
			c.Append("ADDJOB", onceQueue, body, "0", "RETRY", "0")
		case p.rng.IntN(longLivedShare) == 0:
			c.Append("ADDJOB", longLivedQueue, body, "0", "RETRY", "1")
		case p.rng.IntN(delayedShare) == 0:
			c.Append("ADDJOB", plainQueue, body, "0", "RETRY", "1", "DELAY", fmt.Sprint(1+p.rng.IntN(2)))
		default:
			c.Append("ADDJOB", plainQueue, body, "0", "RETRY", "1")
		}
	}
	if err := c.Flush(); err != nil {
		return err
	}
	var answer error
	for _, n := range p.batch {
		id, err := c.Text()
		switch {
		case err == nil:
			p.check.Added(n, id)
		case respconn.IsErrorReply(err):
			p.check.Refused(n)
			answer = err
		default:
			return err
		}
	}
	return answer
}

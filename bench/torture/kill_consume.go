package torture

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/disqo/disqo/server/resp/respconn"
)

// killConsumer fetches jobs and acknowledges most of them.
type killConsumer struct {
	load  *killLoad
	once  bool // it fetches the at-most-once jobs
	count int  // COUNT of a GETJOB
	rng   *rand.Rand
	held  []heldJob // delivered and not yet acknowledged
}

// heldJob is a job that was delivered.
type heldJob struct {
	number uint64
	id     string
}

const (
	getTimeout = 50 * time.Millisecond // TIMEOUT of a GETJOB; run ends within this time
	keepShare  = 16                    // one of so many deliveries is not acknowledged
)

func (k *killConsumer) run(ctx context.Context, c *respconn.Conn, r *killRun) error {
	get := []string{"GETJOB", "TIMEOUT", strconv.FormatInt(getTimeout.Milliseconds(), 10), "COUNT", strconv.Itoa(k.count), "FROM"}
	switch {
	case k.once:
		get = append(get, onceQueue)
	case r.longLived:
		get = append(get, plainQueue, longLivedQueue)
	default:
		get = append(get, plainQueue)
	}
	for {
		// First acknowledge the jobs from before the kill.
		if err := k.ack(c); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return nil
		}
		if err := k.get(c, get, r.keep); err != nil {
			return err
		}
	}
}

// get fetches jobs and holds those that will be acknowledged.
func (k *killConsumer) get(c *respconn.Conn, get []string, keep bool) error {
	check := k.load.check
	stamp := check.Asked()
	c.Append(get...)
	err := c.Flush()
	if err == nil {
		err = k.take(c, stamp, keep)
	}
	if err != nil && k.once && !respconn.IsErrorReply(err) {
		check.Abandoned(k.count)
	}
	return err
}

// take reads the reply to a GETJOB. If the connection ends in the middle, the jobs before that were delivered, too.
func (k *killConsumer) take(c *respconn.Conn, stamp uint32, keep bool) error {
	v, err := c.Reply()
	jobs, _ := v.([]any)
	check := k.load.check
	for _, v := range jobs {
		job, _ := v.([]any) // queue, id, body
		if len(job) != 3 {
			return fmt.Errorf("bench: GETJOB was answered with %.64q", fmt.Sprint(v))
		}
		id, _ := job[1].(string)
		body, _ := job[2].(string)
		number, ok := bodyNumber([]byte(body))
		if !ok {
			check.Unexpected(id, "has a body that was never sent")
			continue
		}
		if check.Delivered(stamp, number, id) && !(keep && k.rng.IntN(keepShare) == 0) {
			k.held = append(k.held, heldJob{number, id})
		}
	}
	if err == nil && len(jobs) > 0 {
		k.load.last.Store(time.Now().UnixNano())
	}
	return err
}

// ack acknowledges the held jobs. Each job has its own ACKJOB, so that each reply is about one job. If the connection
// ends, half of the jobs without a reply are held for the next connection.
func (k *killConsumer) ack(c *respconn.Conn) error {
	if len(k.held) == 0 {
		return nil
	}
	check := k.load.check
	for _, j := range k.held {
		check.Acking(j.number)
		c.Append("ACKJOB", j.id)
	}
	err := c.Flush()
	for i := 0; err == nil && i < len(k.held); i++ {
		var n string
		if n, err = c.Text(); err == nil {
			check.Acked(k.held[i].number, n == "1")
			k.held[i].id = ""
		}
	}
	kept := k.held[:0]
	for _, j := range k.held {
		if err != nil && j.id != "" && k.rng.IntN(2) == 0 {
			kept = append(kept, j)
		}
	}
	k.held = kept
	return err
}

package compare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/disqo/disqo/server/resp/respconn"
)

// Bystander has what the client of a small queue noticed of an event. It adds a job and takes it out again, round after round.
type Bystander struct {
	Rounds     int           `json:"rounds"`
	Wait       time.Duration `json:"longest_wait_ns"` // for one round
	Errors     int           `json:"errors"`
	FirstError string        `json:"first_error,omitempty"`
}

const roundEvery = 10 * time.Millisecond

var errNoJob = errors.New("the job that was just added did not come")

// watch repeats a round until ctx ends or the connection fails. It always completes a round, so that a long last one counts.
func (b *Bystander) watch(ctx context.Context, c *respconn.Conn, round func(*respconn.Conn) error) {
	for {
		began := time.Now()
		err := round(c)
		b.Rounds++
		b.Wait = max(b.Wait, time.Since(began))
		if err != nil {
			b.Errors++
			b.FirstError = cmp.Or(b.FirstError, err.Error())
		}
		connected := err == nil || errors.Is(err, errNoJob) || respconn.IsErrorReply(err)
		if !connected || pause(ctx, roundEvery) != nil {
			return
		}
	}
}

func queueRound(c *respconn.Conn) error {
	if _, err := c.Do("ADDJOB", "small", "x", "0"); err != nil {
		return err
	}
	reply, err := c.Do("GETJOB", "TIMEOUT", "5000", "FROM", "small")
	jobs, _ := reply.([]any)
	if err != nil || len(jobs) == 0 {
		return cmp.Or(err, errNoJob)
	}
	job, _ := jobs[0].([]any) // queue, ID and body
	if len(job) != 3 {
		return fmt.Errorf("GETJOB returned %v", reply)
	}
	_, err = c.Do("ACKJOB", fmt.Sprint(job[1]))
	return err
}

func listRound(c *respconn.Conn) error {
	if _, err := c.Do("LPUSH", "short", "x"); err != nil {
		return err
	}
	reply, err := c.Do("RPOP", "short")
	if err == nil && reply != "x" {
		return errNoJob
	}
	return err
}

// ownRound reads the backlog and its database. It changes nothing, so that the count at the end is exact.
func (b *backlog) ownRound(c *respconn.Conn) error {
	if _, err := c.Do(b.kind.count, b.key); err != nil {
		return err
	}
	_, err := c.Do("DBSIZE")
	return err
}

// pause waits for some time, or returns an error if ctx ends first.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

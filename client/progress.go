package client

import (
	"context"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	progressMax   = 512         // bytes that the broker takes
	progressPause = time.Second // between a beat and one that comes early to carry a new text
)

// Progress says how far the handler has got, for [Client.Progress] and the dashboard, which shows a text such as "42%" as a bar. It
// never waits, and is safe for concurrent use. The latest text reaches the broker within about a second, cut to 512 bytes.
//
// The text travels with the renewals of the lease, so a job with Retry 0 shows none.
func (j *Job) Progress(text string) {
	if j.lease != nil { // otherwise a test has made the job
		j.lease.setProgress(cutText(text, progressMax))
	}
}

// Progress returns the text that the handler of a running job has given to [Job.Progress]. It is "" if there is none, or if the job does
// not run. The user needs +show.
//
// If the job is not found, but a silent node may have it, the error is [ErrUnanswered].
func (c *Client) Progress(ctx context.Context, id string) (text string, err error) {
	reply, err := c.Do(ctx, "SHOW", id, "FULL", "CLUSTER")
	if err != nil && !errors.Is(err, redis.Nil) {
		return "", markIncomplete(err)
	}
	list, _ := reply.([]any)
	return parseFields(list).texts["progress"], nil
}

// progress is what a lease knows about its handler's text. The mutex of the lease guards it.
type progress struct {
	text     string
	set      bool      // the handler has given a text, perhaps an empty one
	changed  bool      // since the last beat began
	lastBeat time.Time // when that was
}

func (l *lease) setProgress(text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := &l.progress
	if text == p.text {
		return
	}
	planned := p.changed
	p.text = text
	p.set = true
	p.changed = true
	if !planned && l.timer != nil && l.timer.Stop() { // a beat that is under way plans the next one itself
		l.timer.Reset(l.untilBeat())
	}
}

// progressOption returns the option of WORKING for a beat that begins now, if there is one. Each beat repeats the text, because the broker
// loses it in a failover.
func (l *lease) progressOption() []any {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := &l.progress
	p.changed = false
	p.lastBeat = time.Now()
	if !p.set {
		return nil
	}
	return []any{"PROGRESS", p.text}
}

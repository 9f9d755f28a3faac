package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/disqo/disqo/cmd/disqo/client"
	"github.com/disqo/disqo/server/disqueaof"
)

// Most jobs and bytes in one pipeline. If the connection breaks, the jobs of one pipeline can be put twice, so these
// limits are low.
const (
	batchJobs  = 256
	batchBytes = 4 << 20
)

var errInterrupted = errors.New("interrupted")

// putInto puts the jobs into the broker, or into a new append-only file if --into is set. If the outcome is nil, no job
// was put.
func (im *importer) putInto(ctx context.Context, p *plan) (*outcome, error) {
	if im.into == "" {
		return im.put(ctx, p)
	}
	b, err := startEmbedded(im.into, im.resume, im.stderr)
	if err != nil {
		return nil, err
	}
	im.Options = client.Options{Addr: b.addr}
	o, err := im.put(ctx, p)
	return o, errors.Join(err, b.stop())
}

// put puts the jobs into the broker. If the outcome is nil, no job was put.
func (im *importer) put(ctx context.Context, p *plan) (*outcome, error) {
	b, err := dialBroker(ctx, &im.Options)
	if err != nil {
		return nil, err
	}
	defer b.close()
	l, err := openProgressFile(im.progress, im.resume)
	if err != nil {
		return nil, err
	}
	o := &outcome{to: cmp.Or(im.into, im.Addr), progress: im.progress}
	jobs := o.skip(p.jobs, l)
	o.left = len(jobs)
	m := newMeter("import-disque", im.stderr, im.now)
	for len(jobs) > 0 && err == nil {
		var batch []*disqueaof.Job
		batch, jobs = nextBatch(jobs)
		if err = errInterrupted; ctx.Err() == nil {
			err = im.putBatch(b, l, o, batch)
		}
		m.show(int64(o.put), int64(o.put+o.left), fmt.Sprintf("of the jobs put, %d", o.put))
	}
	m.end()
	return o, errors.Join(err, l.close())
}

// nextBatch splits jobs into the next pipeline, which has at least one job, and the rest.
func nextBatch(jobs []*disqueaof.Job) (batch, rest []*disqueaof.Job) {
	n, bytes := 0, 0
	for n < len(jobs) && n < batchJobs && bytes < batchBytes {
		bytes += len(jobs[n].Body)
		n++
	}
	return jobs[:n], jobs[n:]
}

// putBatch sends jobs in one pipeline. If the broker rejects a job, putBatch still reads the other replies and then
// returns the error.
func (im *importer) putBatch(b *broker, l *progressFile, o *outcome, batch []*disqueaof.Job) error {
	now := im.now().UnixMilli()
	sent := batch[:0:0]
	b.clear()
	for _, j := range batch {
		ttl, delay := remaining(j, now)
		if ttl == 0 {
			o.expired++
			o.left--
			continue
		}
		b.addJob(j, ttl, delay, im.copies(j))
		sent = append(sent, j)
	}
	if err := l.begin(sent); err != nil {
		return err
	}
	o.unknown = len(sent)
	if err := b.send(); err != nil {
		return err
	}
	var rejected error
	for _, j := range sent {
		id, err := b.id()
		var rejection replyError
		switch {
		case errors.As(err, &rejection):
			o.unknown--
			l.note(j, "-")
			if rejected == nil {
				rejected = refusal(j, rejection)
			}
		case err != nil:
			return errors.Join(rejected, err, l.flush())
		default:
			o.unknown--
			o.left--
			o.put++
			l.note(j, id)
		}
	}
	return errors.Join(rejected, l.flush())
}

// refusal returns the error for a job that the broker has rejected.
func refusal(j *disqueaof.Job, reply replyError) error {
	advice := ""
	if strings.HasPrefix(string(reply), "NOREPL") {
		advice = " (add nodes, or say --replicate n)"
	}
	return fmt.Errorf("%s is refused: %w%s", jobName(j), reply, advice)
}

// copies returns the REPLICATE value for a job, limited by --replicate.
func (im *importer) copies(j *disqueaof.Job) uint {
	if j.Retry == 0 {
		return 1 // ADDJOB accepts no other value with RETRY 0
	}
	n := max(1, uint(j.Replicate))
	if im.replicate > 0 {
		n = min(n, im.replicate)
	}
	return n
}

package task

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/disqo/disqo/client"
)

const (
	stepMax   = 500             // tasks that are added between two saves
	addTime   = 5 * time.Second // for a step; the next pass tries again
	taskTries = 10              // so that a failing task ends
)

// share is the first tasks of a part, which a step adds.
type share struct {
	part, tasks int
}

// nextStep chooses the tasks to add. A queue that has refused its last task gets only one, so that a pause costs little.
func (b *followed) nextStep() (step []share) {
	room := stepMax
	probed := map[string]bool{}
	for i, p := range b.state.Parts {
		tasks := min(len(p.Bodies), room)
		if tasks == 0 || b.refused[p.Queue] || probed[p.Queue] {
			continue
		}
		if b.doubted[p.Queue] {
			tasks = 1
			probed[p.Queue] = true
		}
		step = append(step, share{i, tasks})
		room -= tasks
	}
	return step
}

// add adds the tasks of a step, and moves their IDs to Waiting. Refused tasks stay in Parts.
func (b *followed) add(ctx context.Context, step []share) {
	ctx, cancel := context.WithTimeout(ctx, addTime)
	defer cancel()
	defaults := b.readDefaults(ctx, step)
	step = slices.DeleteFunc(step, func(s share) bool { return b.refused[b.state.Parts[s.part].Queue] })
	var jobs []client.NewJob
	for _, s := range step {
		p := b.state.Parts[s.part]
		jobs = append(jobs, p.slice(0, s.tasks).jobs(b.id, defaults[p.Queue], b.keys.reservation())...)
	}
	ids, errs := b.client.AddEach(ctx, jobs)
	parts := []part{}
	for i, p := range b.state.Parts {
		if len(step) == 0 || step[0].part != i {
			parts = append(parts, p)
			continue
		}
		n := step[0].tasks
		b.noteAdded(p, defaults[p.Queue], ids[:n], errs[:n])
		parts = append(parts, p.without(errs[:n])...)
		step = step[1:]
		ids = ids[n:]
		errs = errs[n:]
	}
	b.state.Parts = parts
}

// readDefaults reads the settings of each queue that has a part without its own MAXTRIES or KEEP. An error counts as that queue's refusal.
func (b *followed) readDefaults(ctx context.Context, step []share) map[string]queueDefaults {
	byQueue := map[string]queueDefaults{}
	for _, s := range step {
		p := b.state.Parts[s.part]
		hasOwn := p.Options.MaxTries > 0 && p.Options.Keep > 0
		if _, known := byQueue[p.Queue]; known || hasOwn {
			continue
		}
		defaults, err := readDefaults(ctx, b.client, p.Queue)
		if err != nil {
			b.noteRefusal(p.Queue, err)
		}
		byQueue[p.Queue] = defaults
	}
	return byQueue
}

// noteAdded takes the replies for the first tasks of a part.
func (b *followed) noteAdded(p part, queue queueDefaults, ids []string, errs []error) {
	for i, id := range ids {
		if errs[i] != nil {
			b.noteRefusal(p.Queue, fmt.Errorf("cannot add a task of the batch to queue %q: %w", p.Queue, errs[i]))
			continue
		}
		b.state.Waiting = append(b.state.Waiting, id)
		if b.state.CleanUp && p.Options.Keep == 0 && queue.keep == 0 {
			b.unkept[id] = true
		}
		if !b.refused[p.Queue] {
			delete(b.doubted, p.Queue)
		}
		b.lively = true
		b.noteChange()
	}
}

func (b *followed) noteRefusal(queue string, err error) {
	b.refused[queue] = true
	b.doubted[queue] = true
	b.noteObstacle(err)
}

// without returns the runs of tasks that remain after an attempt to add the first ones, which has ended with these errors.
func (p part) without(errs []error) (rest []part) {
	from := 0
	keep := func(to int) {
		if to > from {
			run := p.slice(from, to)
			run.Bodies = slices.Clone(run.Bodies) // frees the others
			rest = append(rest, run)
		}
	}
	for i, err := range errs {
		if err == nil {
			keep(i)
			from = i + 1
		}
	}
	keep(len(p.Bodies))
	return rest
}

func (p part) jobs(batchID string, queue queueDefaults, keyTime time.Duration) []client.NewJob {
	o := p.Options
	if o.MaxTries == 0 && queue.maxTries == 0 {
		o.MaxTries = taskTries
	}
	o.Keep = max(cmp.Or(o.Keep, queue.keep), seconds(batchKeep))
	shared := slices.Clip(append(o.forAdd(), client.FollowUp()))
	jobs := make([]client.NewJob, len(p.Bodies))
	for i, body := range p.Bodies {
		once := client.Unique(fmt.Sprintf("%s:%d", batchID, p.First+i), keyTime)
		jobs[i] = client.NewJob{Queue: p.Queue, Body: []byte(body), Options: append(shared, once)}
	}
	return jobs
}

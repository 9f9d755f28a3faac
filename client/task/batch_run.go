package task

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/disqo/disqo/client"
)

const (
	keyTime   = time.Hour // in which a repeated delivery of a batch adds no task twice
	taskTries = 10        // so that a failing task ends

	// Each delivery copies the remaining IDs. So the pause grows with their number, and while nothing happens.
	tasksPerSecond = 2500
	idleShare      = 10
	longestPause   = 30 * time.Second
)

// advanceBatch handles one delivery of a batch. It may be repeated with any earlier state, because the keys return the same IDs, and the
// counts are saved together with the IDs that remain.
func (a *App) advanceBatch(ctx context.Context, j *client.Job, args json.RawMessage) error {
	var s batchState
	if err := s.parse(args); err != nil {
		return client.NotReady(fmt.Errorf("cannot read the batch: %w", err))
	}
	j.LimitTime(0) // the worker's limit is meant for the application's tasks
	added, refusal := a.addParts(ctx, j.ID, &s)
	counted, err := s.count(ctx, a.Client)
	err = cmp.Or(refusal, err)
	if err == nil && len(s.Parts)+len(s.Waiting) == 0 {
		err = a.finishBatch(ctx, j, &s)
		if err == nil {
			return nil
		}
	}
	if !added && !counted {
		return cmp.Or(err, client.Yield(s.pause())) // many waiting batches must not keep the workers from their tasks
	}
	s.Changed = time.Now().Unix()
	body, unsaved := s.body()
	j.SetBody(body)
	return cmp.Or(err, unsaved, client.Postpone(s.pause()))
}

// parse refuses a state in which tasks are missing, because its counts would be wrong.
func (s *batchState) parse(args json.RawMessage) error {
	if err := json.Unmarshal(args, s); err != nil {
		return err
	}
	tasks := s.Done + s.Dead + s.Unknown + len(s.Waiting)
	for _, p := range s.Parts {
		tasks += len(p.Bodies)
	}
	if tasks != s.Total {
		return fmt.Errorf("it has %d tasks, but a total of %d", tasks, s.Total)
	}
	if len(s.Then.Bodies) != 1 || !strings.HasSuffix(s.Then.Bodies[0], "}") {
		return errors.New("it has no final task")
	}
	return nil
}

func (s *batchState) pause() time.Duration {
	pause := time.Duration(len(s.Waiting)) * time.Second / tasksPerSecond
	if s.Changed > 0 {
		pause = max(pause, time.Since(time.Unix(s.Changed, 0))/idleShare)
	}
	return min(max(pause, time.Second), longestPause)
}

// addParts adds the tasks of the parts, and moves their IDs to Waiting. A part stays if one of its tasks was refused.
func (a *App) addParts(ctx context.Context, batchID string, s *batchState) (changed bool, err error) {
	refused := map[string]bool{} // by queue
	defaults, err := a.defaultsByQueue(ctx, s.Parts)
	if err != nil {
		return false, err
	}
	kept := []part{}
	for rest := s.Parts; len(rest) > 0; {
		var sent []part
		var jobs []client.NewJob
		for ; len(rest) > 0 && len(jobs) < partMax; rest = rest[1:] {
			if p := rest[0]; refused[p.Queue] {
				kept = append(kept, p)
			} else {
				sent = append(sent, p)
				jobs = append(jobs, p.jobs(batchID, defaults[p.Queue])...)
			}
		}
		ids, errs := a.Client.AddEach(ctx, jobs)
		for _, p := range sent {
			n := len(p.Bodies)
			if failure := cmp.Or(errs[:n]...); failure != nil {
				err = cmp.Or(err, fmt.Errorf("cannot add a task of the batch to queue %q: %w", p.Queue, failure))
				refused[p.Queue] = true
				kept = append(kept, p)
			} else {
				s.Waiting = append(s.Waiting, ids[:n]...)
			}
			ids = ids[n:]
			errs = errs[n:]
		}
	}
	slices.SortFunc(kept, func(a, b part) int { return a.First - b.First })
	changed = len(kept) < len(s.Parts)
	s.Parts = kept
	return changed, err
}

// defaultsByQueue reads the settings of each queue that has a part without its own MAXTRIES or KEEP.
func (a *App) defaultsByQueue(ctx context.Context, parts []part) (map[string]queueDefaults, error) {
	byQueue := map[string]queueDefaults{}
	for _, p := range parts {
		hasOwn := p.Options.MaxTries > 0 && p.Options.Keep > 0
		if _, known := byQueue[p.Queue]; known || hasOwn {
			continue
		}
		defaults, err := readDefaults(ctx, a.Client, p.Queue)
		if err != nil {
			return nil, err
		}
		byQueue[p.Queue] = defaults
	}
	return byQueue, nil
}

func (p part) jobs(batchID string, queue queueDefaults) []client.NewJob {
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

// finishBatch adds the final task.
func (a *App) finishBatch(ctx context.Context, j *client.Job, s *batchState) error {
	// Cancelling deletes the batch and then its tasks. If that is why they have ended, the lease is lost.
	lease, err := a.Client.Do(ctx, "WORKING", fmt.Sprintf("%s:%d", j.ID, j.Token))
	if err != nil || lease == int64(0) {
		return client.Postpone(time.Second)
	}
	counts, err := encode(s.Counts)
	if err != nil {
		return err
	}
	body := fmt.Appendf(nil, `%s,"batch":%s}`, strings.TrimSuffix(s.Then.Bodies[0], "}"), counts)
	options := append(s.Then.Options.forAdd(), client.FollowUp(), client.Unique(j.ID+":then", keyTime))
	if _, err := a.Client.Add(ctx, s.Then.Queue, body, options...); err != nil {
		return fmt.Errorf("cannot add the final task of the batch to queue %q: %w", s.Then.Queue, err)
	}
	j.SetResult(counts)
	return nil
}

// field returns a value from a reply that has names and values in turn, or nil.
func field(reply any, name string) any {
	for list, _ := reply.([]any); len(list) >= 2; list = list[2:] {
		if list[0] == name {
			return list[1]
		}
	}
	return nil
}

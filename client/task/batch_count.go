package task

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/internal/link"
)

const (
	probesMax   = 500 // in one count
	strideMax   = 50  // tasks that one probe stands for
	showMax     = 50  // commands in one round trip; each reply has a task's body
	askTime     = 100 * time.Millisecond
	timeoutsMax = 5 // of WAITJOB in one count
)

// taskEnd is what a look at a task has found.
type taskEnd int

const (
	unfinished taskEnd = iota
	unclear            // SHOW does not say
	done
	doneWithoutResult
	dead
	gone
)

// count moves tasks that have ended from Waiting to the counts, and returns them. With an error, it counts those that it has found.
//
// Tasks mostly end in their order. So it divides Waiting into about as many runs as it has probes, and looks at a whole run only if its
// probe has ended. Each turn probes another task of a run, so that slow tasks hide no others for long.
func (s *batchState) count(ctx context.Context, c *client.Client, probes, turn int) (map[string]taskEnd, error) {
	if len(s.Waiting) == 0 {
		return nil, nil
	}
	stride := min(strideMax, (len(s.Waiting)+probes-1)/probes)
	l := lookout{client: c, ends: map[string]taskEnd{}}
	err := l.survey(ctx, slices.Collect(slices.Chunk(s.Waiting, stride)), turn)
	s.Waiting = slices.DeleteFunc(s.Waiting, func(id string) bool { return s.tally(id, l.ends[id]) })
	return l.ends, err
}

// tally counts a task if it has ended, and reports whether it has.
func (s *batchState) tally(id string, end taskEnd) bool {
	switch end {
	case done, doneWithoutResult:
		s.Done++
	case dead:
		s.Dead++
		if len(s.Failed) < failedMax {
			s.Failed = append(s.Failed, id)
		}
	case gone:
		s.Unknown++
	default:
		return false
	}
	return true
}

// lookout finds the tasks that have ended, for one count.
type lookout struct {
	client   *client.Client
	ends     map[string]taskEnd // only of those
	timeouts int
}

func (l *lookout) survey(ctx context.Context, runs [][]string, turn int) error {
	isProbe := func(run, i int) bool { return i == turn%len(runs[run]) || run+i == 0 }
	var probes, rest []string
	for r, run := range runs {
		for i, id := range run {
			if isProbe(r, i) {
				probes = append(probes, id)
			}
		}
	}
	if err := l.look(ctx, probes); err != nil {
		return err
	}
	for r, run := range runs {
		if !slices.ContainsFunc(run, func(id string) bool { return l.ends[id] != unfinished }) {
			continue
		}
		for i, id := range run {
			if !isProbe(r, i) {
				rest = append(rest, id)
			}
		}
	}
	return l.look(ctx, rest)
}

func (l *lookout) look(ctx context.Context, ids []string) error {
	for some := range slices.Chunk(ids, showMax) {
		elsewhere, open, err := l.show(ctx, some, "LOCAL")
		if err != nil {
			return err
		}
		missing, stillOpen, err := l.show(ctx, elsewhere, "CLUSTER")
		if err != nil {
			return err
		}
		if err := l.ask(ctx, slices.Concat(open, stillOpen, missing)); err != nil {
			return err
		}
	}
	return nil
}

// show makes one round trip. It returns the tasks of which it has found no copy, and those whose outcome is open for another reason.
func (l *lookout) show(ctx context.Context, ids []string, scope string) (missing, open []string, err error) {
	if ctx.Err() != nil {
		return nil, nil, ctx.Err()
	}
	for i, reply := range showAll(ctx, l.client, ids, scope) {
		shown, failure := reply.Result()
		switch end := endOf(shown); {
		case errors.Is(failure, redis.Nil):
			missing = append(missing, ids[i])
		case failure != nil && !errors.As(failure, new(redis.Error)):
			err = cmp.Or(err, failure)
		case end == unclear:
			open = append(open, ids[i])
		case end != unfinished:
			l.ends[ids[i]] = end
		}
	}
	return missing, open, err
}

func showAll(ctx context.Context, c *client.Client, ids []string, scope string) []*redis.Cmd {
	commands := make([][]any, len(ids))
	for i, id := range ids {
		commands[i] = []any{"SHOW", id, "FULL", scope}
	}
	return link.DoAll(ctx, c, commands)
}

// endOf reads a reply to SHOW FULL, which may be nil.
func endOf(shown any) taskEnd {
	switch field(shown, "state") {
	case "dead":
		return dead
	case "wait-repl", "queued", "active", "delayed":
		return unfinished
	}
	switch field(shown, "outcome") {
	case nil:
		return unclear
	case "failed":
		return dead
	case "done":
		if field(shown, "result") == nil {
			return doneWithoutResult
		}
		return done
	}
	return gone
}

// ask uses WAITJOB, which needs no +show, and knows whether a node that is down may have the task.
func (l *lookout) ask(ctx context.Context, ids []string) error {
	for _, id := range ids {
		if l.timeouts == timeoutsMax || ctx.Err() != nil {
			return ctx.Err()
		}
		outcome, err := l.client.Do(ctx, "WAITJOB", id, askTime.Milliseconds())
		switch {
		case errors.Is(err, redis.Nil):
			l.timeouts++
		case err != nil:
			return err
		case outcome == client.Done:
			l.ends[id] = done
		case outcome == client.Dead:
			l.ends[id] = dead
		default:
			l.ends[id] = gone
		}
	}
	return nil
}

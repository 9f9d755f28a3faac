package tasktests

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/task"
)

var errBroken = errors.New("broken")

func give[T any](value T) func(context.Context) (T, error) {
	return func(context.Context) (T, error) { return value, nil }
}

func breakDown(context.Context) error { return errBroken }

func second[T any](_ T, err error) error { return err }

func TestSavedStepIsSkippedAlsoAfterDeath(t *testing.T) {
	s := newShop(t)
	var ran trail
	var results []any
	broken := true
	s.register(func(ctx context.Context) error {
		result, err := task.Step(ctx, "charge", func(context.Context) (any, error) {
			ran.add("charge")
			return item{N: 7}, nil
		})
		if err != nil {
			return err
		}
		results = append(results, result)
		if broken {
			return task.Do(ctx, "ship", breakDown)
		}
		return ran.steps(ctx, "ship")
	})
	h := s.enqueue(flow, 1, task.MaxTries(2), task.Keep(time.Hour))
	require.Equal(t, 2, s.runThroughFailures())
	require.Equal(t, "dead", s.show(h.ID)["state"])
	require.Equal(t, `{"charge":{"value":{"n":7}}}`, s.stepsOf(h.ID))

	broken = false
	s.broker.RetryDead(t, h.ID)
	require.NoError(t, s.run())
	require.NoError(t, h.Wait(t.Context(), nil))
	require.Equal(t, "charge ship", ran.String())
	decoded := map[string]any{"n": 7.0}
	require.Equal(t, []any{decoded, decoded, decoded}, results)
}

func TestStepIsSavedBeforeTheNextBegins(t *testing.T) {
	s := newShop(t)
	var saved string
	s.register(func(ctx context.Context) error {
		err := second(task.Step(ctx, "a", give("<é>")))
		saved = s.stepsOf(task.Current(ctx).ID)
		return err
	})
	s.enqueue(flow, 1)
	require.NoError(t, s.run())
	require.Equal(t, `{"a":{"value":"<é>"}}`, saved)
}

func TestFailedStepCanRunAgainInTheSameDelivery(t *testing.T) {
	s := newShop(t)
	var ran trail
	s.register(func(ctx context.Context) error {
		assert.Equal(t, errBroken, task.Do(ctx, "a", breakDown))
		assert.Panics(t, func() { _ = task.Do(ctx, "a", func(context.Context) error { panic("oops") }) })
		return ran.steps(ctx, "a")
	})
	s.enqueue(flow, 1)
	require.NoError(t, s.run())
	require.Equal(t, "a", ran.String())
}

func TestDeployChangesSteps(t *testing.T) {
	s := newShop(t)
	var ran trail
	s.register(func(ctx context.Context) error {
		return errors.Join(ran.steps(ctx, "kept", "removed", "old", "moved"), task.Sleep(ctx, "nap", day))
	})
	s.enqueue(flow, 1)
	began := s.broker.Now()
	require.NoError(t, s.runFor(0))
	s.deploy(func(ctx context.Context) error {
		return errors.Join(ran.steps(ctx, "added", "moved", "kept", "new"), task.Sleep(ctx, "nap", 9*day))
	})
	require.NoError(t, s.run())
	require.Equal(t, "kept removed old moved added new", ran.String())
	require.WithinDuration(t, began.Add(day), s.broker.Now(), time.Minute)
}

func TestBodyKeepsItsText(t *testing.T) {
	s := newShop(t)
	var ran trail
	s.register(func(ctx context.Context) error {
		return errors.Join(ran.steps(ctx, "é", "__proto__", `"1"`), errBroken)
	})
	entries := `"\u00e9" : {"value": 1.10, "more": 1},"later":{"signal":[ ]}`
	id := s.do("ADDJOB", "default", "\xef\xbb\xbf { \"steps\": { "+entries+" },\n \"task\": \"flow\", \"big\" :12345678901234567890123 } ", 0).(string)
	require.ErrorIs(t, s.run(), errBroken)
	require.Equal(t, `__proto__ "1"`, ran.String())
	want := `{"task": "flow","big" :12345678901234567890123,"steps":{` + entries + `,"__proto__":{"value":null},"\"1\"":{"value":null}}}`
	require.Equal(t, want, s.show(id)["body"])
}

func TestStepsGoIntoANewBody(t *testing.T) {
	for name, end := range map[string]func(context.Context) error{
		"failure": breakDown,
		"sleep":   func(ctx context.Context) error { return task.Sleep(ctx, "nap", day) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t)
			s.register(func(ctx context.Context) error {
				task.Current(ctx).SetBody([]byte(`{"steps":{},"task":"flow","args":{"n":2}}`))
				return errors.Join(second(task.Step(ctx, "a", give(1))), end(ctx))
			})
			h := s.enqueue(flow, 1, task.Backoff(time.Hour, time.Hour))
			require.Error(t, s.work().next())
			require.Contains(t, s.show(h.ID)["body"], `{"task":"flow","args":{"n":2},"steps":{"a":{"value":1}`)
		})
	}
}

func TestTaskWithoutStepsIgnoresTheField(t *testing.T) {
	s := newShop(t)
	ran := s.record(work)
	s.do("ADDJOB", "default", `{"task":"work","steps":5}`, 0)
	require.NoError(t, s.run())
	require.Len(t, *ran, 1)
}

func TestStateThatDoesNotFitIsAnOrdinaryFailure(t *testing.T) {
	for steps, want := range map[string]string{
		`5`:                       `cannot read the field "steps": it is not a JSON object`,
		`{"a":5}`:                 "it is not a JSON object",
		`{"a":{}}`:                "it is of an unknown kind",
		`{"a":{"until":null}}`:    `its field "until" is missing or has the wrong type`,
		`{"a":{"batch":"D-1"}}`:   `its field "total" is missing`,
		`{"a":{"until":1}}`:       "is saved as a sleep, but is now a step",
		`{"a":{"cursor":1}}`:      "is saved as a cursor, but is now a step",
		`{"a":{"value":"seven"}}`: "does not fit its type",
		`{"a":{"value":null}}`:    "null is no int",
	} {
		t.Run(steps, func(t *testing.T) {
			s := newShop(t)
			s.register(func(ctx context.Context) error { return second(task.Step(ctx, "a", give(1))) })
			body := `{"task":"flow","steps":` + steps + `}`
			id := s.do("ADDJOB", "default", body, 0, "BACKOFF", 60, 60).(string)
			err := s.run()
			require.ErrorContains(t, err, want)
			require.ErrorContains(t, err, `"a"`)
			require.Subset(t, s.show(id), map[string]any{"state": "delayed", "tries": int64(1), "body": body})
		})
	}
}

func TestStepErrorsBury(t *testing.T) {
	never := func(name string) func(context.Context) error {
		return func(ctx context.Context) error { return task.Do(ctx, name, breakDown) }
	}
	inStep := func(run func(context.Context) error) func(context.Context) error {
		return func(ctx context.Context) error { return task.Do(ctx, "outer", run) }
	}
	for _, test := range []struct {
		name, want string
		run        func(context.Context) error
	}{
		{"empty name", "1 to 200 bytes", never("")},
		{"long name", "1 to 200 bytes", never(strings.Repeat("é", 101))},
		{"invalid name", "of UTF-8", never("\xff")},
		{"step twice", "used twice", never("first")},
		{"sleep twice", "used twice", func(ctx context.Context) error { return task.Sleep(ctx, "first", day) }},
		{"cursor twice", "used twice", func(ctx context.Context) error { return second(task.NewCursor(ctx, "first", 0)) }},
		{"nested step", `while "outer" runs`, inStep(never("inner"))},
		{"nested sleep", `while "outer" runs`, inStep(func(ctx context.Context) error { return task.Sleep(ctx, "inner", day) })},
		{"nested batch", `while "outer" runs`, inStep(func(ctx context.Context) error { return second(task.BatchStep(ctx, "inner", nil)) })},
		{"NaN", "unsupported value", func(ctx context.Context) error { return second(task.Step(ctx, "a", give(math.NaN()))) }},
		{"no decoding", "encode and decode", func(ctx context.Context) error { return second(task.Step(ctx, "a", give(errBroken))) }},
		{"invalid text", "not valid UTF-8", func(ctx context.Context) error { return second(task.Step(ctx, "a", give(json.RawMessage("\"\xff\"")))) }},
		{"bad cursor", "unsupported value", func(ctx context.Context) error { return second(task.NewCursor(ctx, "a", math.Inf(1))) }},
		{"large state", "the limit is 262144", func(ctx context.Context) error {
			return second(task.Step(ctx, "a", give(strings.Repeat("x", 256<<10))))
		}},
		{"large job", "exceeds max-job-size", func(ctx context.Context) error { return second(task.Step(ctx, "a", give(strings.Repeat("x", 2000)))) }},
		{"huge job", "exceeds max-job-size", func(ctx context.Context) error {
			return second(task.Step(ctx, "a", give(strings.Repeat("x", 250_000))))
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newShop(t)
			s.do("CONFIG", "SET", "max-job-size", "1kb")
			s.register(func(ctx context.Context) error {
				return errors.Join(second(task.Step(ctx, "first", give(1))), test.run(ctx))
			})
			h := s.enqueue(flow, 1)
			err := s.run()
			require.ErrorIs(t, err, task.ErrStep)
			require.ErrorContains(t, err, test.want)
			require.Equal(t, "dead", s.show(h.ID)["state"])
			require.Equal(t, `{"first":{"value":1}}`, s.stepsOf(h.ID))
		})
	}
}

func TestTaskGoesOnAfterItHasCaughtAStepError(t *testing.T) {
	s := newShop(t)
	s.do("CONFIG", "SET", "max-job-size", "1kb")
	s.register(func(ctx context.Context) error {
		assert.ErrorIs(t, second(task.Step(ctx, "a", give(strings.Repeat("x", 2000)))), task.ErrStep)
		return errors.Join(second(task.Step(ctx, "b", give(2))), errBroken)
	})
	h := s.enqueue(flow, 1)
	require.ErrorIs(t, s.run(), errBroken)
	require.Equal(t, `{"b":{"value":2}}`, s.stepsOf(h.ID))
}

func TestStepLimit(t *testing.T) {
	s := newShop(t)
	ran := 0
	s.register(func(ctx context.Context) (err error) {
		for i := 0; err == nil; i++ {
			err = task.Do(ctx, fmt.Sprint(i), func(context.Context) error {
				ran++
				return nil
			})
		}
		return err
	})
	s.enqueue(flow, 1)
	require.ErrorContains(t, s.run(), `at "1000": a task can have 1000 steps`)
	require.Equal(t, 1000, ran)
}

func TestStepNeedsARetry(t *testing.T) {
	s := newShop(t)
	s.register(func(ctx context.Context) error { return task.Do(ctx, "a", breakDown) })
	s.do("ADDJOB", "default", `{"task":"flow"}`, 0, "RETRY", 0)
	err := s.work().next()
	require.ErrorIs(t, err, task.ErrStep)
	require.ErrorContains(t, err, "RETRY 0")
}

func TestParallelStepsAreAnError(t *testing.T) {
	s := newShop(t)
	const callers = 8
	errs := make(chan error, callers)
	s.register(func(ctx context.Context) error {
		var refused, all sync.WaitGroup
		refused.Add(callers - 1)
		for i := range callers {
			all.Go(func() {
				err := task.Do(ctx, fmt.Sprint(i), func(context.Context) error {
					refused.Wait()
					return nil
				})
				if err != nil {
					errs <- err
					refused.Done()
				}
			})
		}
		all.Wait()
		return nil
	})
	s.enqueue(flow, 1)
	require.NoError(t, s.run())
	require.Len(t, errs, callers-1)
	require.ErrorIs(t, <-errs, task.ErrStep)
}

func TestIdempotencyKey(t *testing.T) {
	t.Parallel()
	app := &task.App{}
	var key string
	flow.Register(app, func(ctx context.Context, _ item) error {
		key = task.IdempotencyKey(ctx, "charge")
		return nil
	})
	job := &client.Job{ID: "D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a1", Body: []byte(`{"task":"flow"}`)}
	require.NoError(t, app.Worker().Handle(t.Context(), job))
	require.Equal(t, "9448c81a-8a9a-5fb7-8c16-a9707476ec7c", key)
}

func TestStepsOutsideAWorker(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	for _, err := range []error{
		second(task.Step(ctx, "a", give(1))), task.Sleep(ctx, "nap", day), second(task.NewCursor(ctx, "page", 1)), second(task.BatchStep(ctx, "b", nil)),
	} {
		require.ErrorIs(t, err, task.ErrStep)
		require.ErrorContains(t, err, "RunTasks")
	}
	require.Panics(t, func() { task.IdempotencyKey(ctx, "a") })
}

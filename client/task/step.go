package task

import (
	"context"
	"crypto/sha1"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"unicode/utf8"
	"uuid"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/internal/link"
	"github.com/disqo/disqo/client/internal/stepstate"
)

var (
	// ErrStep marks a mistake in the use of steps, such as a repeated name or too much state. A task that returns such an error is dead at once.
	ErrStep = errors.New("disqo: step error")

	// ErrSuspended marks the error with which a step, sleep or cursor ends a delivery. That is no failure: return the error, and the task goes on
	// later. Whatever the task does instead, no further step runs, and the job is not acknowledged.
	ErrSuspended = link.ErrSuspended
)

// stepError returns an error that wraps ErrStep, and buries the job.
func stepError(name string, problem error) error {
	return client.Bury(fmt.Errorf("%w at %.200q: %w", ErrStep, name, problem))
}

// Step calls run and saves its result in the task's job. In later deliveries, it returns that result without calling run. After a crash, a step
// that was running or had just been saved may run again; see [IdempotencyKey]. If run returns an error, nothing is saved.
//
// The result is always decoded from its JSON, also the first time. Each step, sleep and cursor of a task needs its own name, and only one step
// can run at a time. Return any error of Step from the task; it may also be [ErrSuspended] or [ErrStep].
//
// ctx must come from a running task, so a test needs RunTasks of package disqotest.
func Step[T any](ctx context.Context, name string, run func(ctx context.Context) (T, error)) (T, error) {
	var result T
	err := step(ctx, name, func(saved json.RawMessage) (err error) {
		result, err = decodeSaved[T](name, saved)
		return err
	}, func(ctx context.Context) (encoded json.RawMessage, err error) {
		value, err := run(ctx)
		if err != nil {
			return nil, err
		}
		encoded, result, err = roundTrip(name, value)
		return encoded, err
	})
	if err != nil {
		return *new(T), err
	}
	return result, nil
}

// Do is like [Step] for a function without a result.
func Do(ctx context.Context, name string, run func(ctx context.Context) error) error {
	ignore := func(json.RawMessage) error { return nil }
	return step(ctx, name, ignore, func(ctx context.Context) (json.RawMessage, error) { return json.RawMessage("null"), run(ctx) })
}

// step gives the saved value to load, or else saves the one that run returns.
func step(ctx context.Context, name string, load func(json.RawMessage) error, run func(context.Context) (json.RawMessage, error)) error {
	j := journalOf(ctx)
	return j.alone(name, stepstate.Step, func(saved stepstate.Entry) error {
		if saved.Kind != stepstate.None {
			return load(saved.Value)
		}
		if err := j.check(); err != nil {
			return err
		}
		value, err := run(ctx)
		if err != nil {
			return err
		}
		if err := j.delivery.CheckReturn(); err != nil {
			return err
		}
		return j.finish(name, stepstate.Entry{Kind: stepstate.Step, Value: value})
	})
}

// roundTrip returns the JSON of a value, and the value as a later delivery will see it.
func roundTrip[T any](name string, value T) (encoded json.RawMessage, decoded T, err error) {
	encoded, err = encode(&value) // finds a MarshalJSON with a pointer receiver too
	if err == nil && !utf8.Valid(encoded) {
		err = errors.New("its JSON is not valid UTF-8")
	}
	if err == nil {
		decoded, err = decodeValue[T](encoded)
	}
	if err != nil {
		return nil, decoded, stepError(name, fmt.Errorf("the value needs a type that encoding/json can encode and decode: %w", err))
	}
	return encoded, decoded, nil
}

func decodeSaved[T any](name string, saved json.RawMessage) (T, error) {
	value, err := decodeValue[T](saved)
	if err != nil {
		return value, fmt.Errorf("disqo: the saved value of %q does not fit its type: restore the type, or use a new name: %w", name, err)
	}
	return value, nil
}

// decodeValue also refuses a null that encoding/json would skip.
func decodeValue[T any](encoded json.RawMessage) (value T, err error) {
	if t := reflect.TypeFor[T](); string(encoded) == "null" && !isNullable(t) {
		return value, fmt.Errorf("null is no %s", t)
	}
	err = json.Unmarshal(encoded, &value)
	return value, err
}

// urlNamespace is the UUID of the namespace for URLs.
var urlNamespace = uuid.MustParse("6ba7b811-9dad-11d1-80b4-00c04fd430c8")

// IdempotencyKey returns a UUID for a name that is the same in each delivery of the task's job, and in each language. Pass it to the service
// that a step calls. It panics if ctx does not come from a running task.
func IdempotencyKey(ctx context.Context, name string) string {
	job := Current(ctx).ID
	if job == "" {
		panic(stepError(name, errNoTask))
	}
	id := sha1.Sum(slices.Concat(urlNamespace[:], []byte("disqo:"+job+":"+name)))
	id[6] = id[6]&0x0f | 0x50 // the version
	id[8] = id[8]&0x3f | 0x80 // the variant
	return uuid.UUID(id[:16]).String()
}

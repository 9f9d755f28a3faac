package stepstate

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"
)

// Kind says what has made an entry. Its text is for messages.
type Kind string

// The kinds.
const (
	None   Kind = ""
	Step   Kind = "step"
	Sleep  Kind = "sleep"
	Cursor Kind = "cursor"
	Batch  Kind = "batch step"
)

// Entry is what a task has saved under one name.
type Entry struct {
	Kind  Kind
	Value json.RawMessage // of a step, a cursor, or a batch that has ended
	Until time.Time       // of a sleep

	// These are for a batch.
	ID    string
	Total int
	Since time.Time
	Yield bool
}

func parseEntry(text []byte) (Entry, error) {
	members, err := membersOf(text)
	if err != nil {
		return Entry{}, err
	}
	has := func(name string) bool { return valueOf(members, name) != nil }
	read := func(name string, into any) {
		if value := valueOf(members, name); string(value) == "null" || json.Unmarshal(value, into) != nil {
			err = cmp.Or(err, fmt.Errorf("its field %q is missing or has the wrong type", name))
		}
	}
	e := Entry{Value: valueOf(members, "value")}
	var seconds float64
	switch {
	case has("batch"):
		e.Kind = Batch
		read("batch", &e.ID)
		read("total", &e.Total)
		read("since", &seconds)
		read("yield", &e.Yield)
		e.Since = timeOf(seconds)
	case has("until"):
		e.Kind = Sleep
		read("until", &seconds)
		e.Until = timeOf(seconds)
	case has("cursor"):
		e.Kind = Cursor
		e.Value = valueOf(members, "cursor")
	case has("value"):
		e.Kind = Step
	default:
		err = errors.New("it is of an unknown kind")
	}
	if err != nil {
		return Entry{}, err
	}
	return e, nil
}

func (e Entry) encode() []byte {
	switch e.Kind {
	case Sleep:
		return fmt.Appendf(nil, `{"until":%s}`, secondsOf(e.Until))
	case Cursor:
		return fmt.Appendf(nil, `{"cursor":%s}`, e.Value)
	case Batch:
		id, _ := json.Marshal(e.ID) // a string always has an encoding
		text := fmt.Appendf(nil, `{"batch":%s,"total":%d,"since":%s,"yield":%t`, id, e.Total, secondsOf(e.Since), e.Yield)
		if e.Value != nil {
			text = fmt.Appendf(text, `,"value":%s`, e.Value)
		}
		return append(text, '}')
	}
	return fmt.Appendf(nil, `{"value":%s}`, e.Value)
}

// farthest limits a time, in seconds from 1970, so that its milliseconds are exact. That is after the year 30,000.
const farthest = 1e12

func timeOf(seconds float64) time.Time {
	return time.UnixMilli(int64(math.Round(1000 * min(max(seconds, -farthest), farthest))))
}

func secondsOf(t time.Time) string {
	milliseconds := 1000*min(max(t.Unix(), -farthest), farthest) + int64(t.Nanosecond())/1e6
	return strconv.FormatFloat(float64(milliseconds)/1000, 'f', -1, 64)
}

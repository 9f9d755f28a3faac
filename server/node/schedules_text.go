package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/disqo/disqo/server/cron"
	"github.com/disqo/disqo/store"
)

// scheduleText is the text of a schedule in the store, as JSON. Version 0.2 reads it too, without Cron.
type scheduleText struct {
	scheduleWhen
	CatchUp bool     `json:"catchUp,omitempty"`
	Add     [][]byte `json:"add"`
}

// scheduleWhen says when a schedule runs.
type scheduleWhen struct {
	When string `json:"when"`           // as version 0.2 reads it
	Cron string `json:"cron,omitempty"` // as it was declared, if that version would not understand it
}

// ErrScheduleLong is an error of SetSchedule.
var ErrScheduleLong = errors.New("the job of a schedule is too long: it may have 44,000 bytes")

// encodeSchedule returns the text of a schedule whose expression means times.
func encodeSchedule(s *Schedule, times *cron.Times) (string, error) {
	size := 0
	for _, word := range s.Add {
		size += len(word) + 1
	}
	if size > store.MaxSchedule { // a refusal must not cost a copy of the job
		return "", ErrScheduleLong
	}
	when := scheduleWhen{When: times.Legacy(s.When)}
	if when.When != s.When {
		when.Cron = s.When
	}
	text, err := json.Marshal(scheduleText{when, s.CatchUp, s.Add})
	if err != nil || len(text) > store.MaxSchedule {
		return "", ErrScheduleLong
	}
	return string(text), nil
}

var errScheduleText = errors.New("its text is damaged, or that of a later version")

// decodeSchedule reads the text of a schedule. If there is an error, the result has no job.
func decodeSchedule(text string) (t scheduleText, err error) {
	if json.Unmarshal([]byte(text), &t) != nil || len(t.Add) == 0 {
		return scheduleText{scheduleWhen: t.scheduleWhen}, errScheduleText
	}
	return t, nil
}

// scheduleMeaning is what a node makes of the text of a schedule, without the job.
type scheduleMeaning struct {
	times   *cron.Times // nil: this node cannot read the schedule
	queue   string      // "" if that is not known
	catchUp bool
}

// timesCache has expressions that were read lately. Many schedules have the same one: they share its memory, and it is
// parsed once. It is safe for concurrent use.
type timesCache struct {
	mu     sync.Mutex
	byWhen map[scheduleWhen]*cron.Times
}

const timesCacheMax = 2048 // more than the minutes of a day

// read returns the meaning of the text of a schedule. The error says why it has no times.
func (c *timesCache) read(text string) (m scheduleMeaning, err error) {
	t, err := decodeSchedule(text)
	if err != nil {
		return m, err
	}
	m.queue, m.catchUp = string(t.Add[0]), t.CatchUp
	c.mu.Lock()
	defer c.mu.Unlock()
	if m.times = c.byWhen[t.scheduleWhen]; m.times != nil {
		return m, nil
	}
	if t.Cron != "" {
		m.times, err = cron.Parse(t.Cron)
	} else {
		m.times, err = cron.ParseLegacy(t.When)
	}
	if err != nil {
		return m, err
	}
	if c.byWhen == nil || len(c.byWhen) == timesCacheMax {
		c.byWhen = map[scheduleWhen]*cron.Times{}
	}
	c.byWhen[t.scheduleWhen] = m.times
	return m, nil
}

// sameTimes reports whether two schedules can be read, and run at the same times.
func sameTimes(a, b *cron.Times) bool { return a != nil && b != nil && (a == b || a.Equal(b)) }

// unreadable returns the warning for a schedule without times.
func (c *timesCache) unreadable(text string) string {
	_, err := c.read(text)
	return fmt.Sprintf("this node cannot read it, and does not run it: %v", err)
}

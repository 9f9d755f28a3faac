package schedule

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/disqo/disqo/server/node/cron"
	"github.com/disqo/disqo/store/model"
)

// storedText is the text of a schedule in the store, as JSON.
type storedText struct {
	storedWhen
	CatchUp   bool     `json:"catchUp,omitempty"`
	NoCatchUp bool     `json:"noCatchUp,omitempty"` // version 0.7 ignores it, and skips missed runs anyway
	Add       [][]byte `json:"add"`
}

func (t storedText) catchUp() CatchUp {
	switch {
	case t.CatchUp:
		return CatchUpAlways
	case t.NoCatchUp:
		return CatchUpNever
	}
	return CatchUpIfNearer
}

// storedWhen says when a schedule runs.
type storedWhen struct {
	When string `json:"when,omitempty"` // earlier versions wrote it, in the meaning of version 0.2
	Cron string `json:"cron,omitempty"` // as it was declared; it takes precedence

	// The cron.Zone of the node that declared an expression without a zone. Versions before 0.4 neither write nor read it: each
	// node then uses its own.
	Zone        string `json:"zone,omitempty"`
	UnknownZone string `json:"unknownZone,omitempty"`
}

func (w storedWhen) parse() (*cron.Times, error) {
	if w.Cron == "" {
		return cron.ParseLegacy(w.When)
	}
	times, err := cron.Parse(w.Cron)
	if err != nil { // versions up to 0.7 also accepted what only version 0.2 understood
		if old, errOld := cron.ParseLegacy(w.Cron); errOld == nil {
			return old, nil
		}
	}
	return times, err
}

// times reads the expression. local is the zone of this node.
func (w storedWhen) times(local *cron.Zone) (times *cron.Times, err error) {
	times, err = w.parse()
	zone := local
	if err == nil && w.Zone != "" {
		zone, err = cron.LoadZone(w.Zone, w.UnknownZone)
	}
	if err != nil {
		return nil, err
	}
	return times.In(zone), nil
}

// encode returns the text of a schedule whose expression means times.
func encode(s *Schedule, times *cron.Times) (string, error) {
	size := 0
	for _, word := range s.Add {
		size += len(word) + 1
	}
	if size > model.MaxSchedule { // a refusal must not cost a copy of the job
		return "", ErrTooLong
	}
	when := storedWhen{Cron: cmp.Or(times.Rewritten, s.When)}
	if zone := times.ImpliedZone(); times.NeedsZone() {
		when.Zone = zone.Name
		when.UnknownZone = zone.Unknown
	}
	text, err := json.Marshal(storedText{when, s.CatchUp == CatchUpAlways, s.CatchUp == CatchUpNever, s.Add})
	if err != nil || len(text) > model.MaxSchedule {
		return "", ErrTooLong
	}
	return string(text), nil
}

var errText = errors.New("its text is damaged, or that of a later version")

// decode reads the text of a schedule. If there is an error, the result has no job.
func decode(text string) (t storedText, err error) {
	if json.Unmarshal([]byte(text), &t) != nil || len(t.Add) == 0 {
		return storedText{storedWhen: t.storedWhen}, errText
	}
	return t, nil
}

// parsed is what a node makes of the text of a schedule, without the job.
type parsed struct {
	times   *cron.Times // nil: this node cannot read the schedule
	queue   string      // "" if that is not known
	catchUp CatchUp
	order   Order
}

// timesCache has expressions that were read lately. Many schedules have the same one: they share its memory, and it is
// parsed once. It is safe for concurrent use.
type timesCache struct {
	local *cron.Zone // of this node

	mu     sync.Mutex
	byWhen map[storedWhen]*cron.Times
}

const timesCacheMax = 2048 // more than the minutes of a day

// parse reads the text of a schedule. The error says why it has no times.
func (c *timesCache) parse(text string) (p parsed, err error) {
	t, err := decode(text)
	if err != nil {
		return p, err
	}
	p.queue = string(t.Add[0])
	p.catchUp = t.catchUp()
	options := t.Add[min(3, len(t.Add)):]
	if slices.ContainsFunc(options, func(word []byte) bool { return bytes.EqualFold(word, []byte("MAXLEN")) }) {
		p.order = LeaderFirst // a key with that name does no harm
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	p.times = c.byWhen[t.storedWhen]
	if p.times != nil {
		return p, nil
	}
	if p.times, err = t.times(c.local); err != nil {
		return p, err
	}
	if c.byWhen == nil || len(c.byWhen) == timesCacheMax {
		c.byWhen = map[storedWhen]*cron.Times{}
	}
	c.byWhen[t.storedWhen] = p.times
	return p, nil
}

// sameTimes reports whether two schedules can be read, and run at the same times.
func sameTimes(a, b *cron.Times) bool { return a != nil && b != nil && (a == b || a.Equal(b)) }

// unreadable returns the warning for a schedule without times.
func (c *timesCache) unreadable(text string) string {
	_, err := c.parse(text)
	return fmt.Sprintf("this node cannot read it, and does not run it: %v", err)
}

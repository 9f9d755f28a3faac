package shards

import (
	"sync"

	"github.com/disqo/disqo/store/jobid"
)

// maxPostponed is how many changes may wait for space in the AOF. Further ones are dropped.
const maxPostponed = 100_000

type postponed struct {
	mu      sync.Mutex
	waiting []func() error // the oldest first
}

// OnJobEventually is OnJob for a change whose failure no client would hear of. If the AOF has no space, RunPostponed makes the change
// later. So do must own what it refers to, and check that it still applies.
func (ss *Shards) OnJobEventually(id jobid.ID, do Change) {
	if !ss.HasPostponed() && ss.OnJob(&id, &AOFPos{}, do) == nil {
		return
	}
	p := &ss.postponed
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.waiting) < maxPostponed {
		p.waiting = append(p.waiting, func() error { return ss.plain.OnJob(&id, &AOFPos{}, do) })
	}
	ss.alarm.WakeAt(0)
}

// HasPostponed reports whether changes wait for RunPostponed.
func (ss *Shards) HasPostponed() bool {
	ss.postponed.mu.Lock()
	defer ss.postponed.mu.Unlock()
	return len(ss.postponed.waiting) > 0
}

// RunPostponed makes the changes that have waited, as long as the AOF has space. Only the upkeep calls it.
func (ss *Shards) RunPostponed() {
	p := &ss.postponed
	p.mu.Lock()
	waiting := p.waiting
	p.mu.Unlock()
	done := 0
	for done < len(waiting) && waiting[done]() == nil {
		done++
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiting = append([]func() error(nil), p.waiting[done:]...)
}

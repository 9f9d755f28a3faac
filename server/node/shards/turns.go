package shards

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// A large body or result enters a link only when the peer has read nearly everything before it. Until then it stays in the store, and
// its job stands in a line for that link. So producers wait in the order of their arrival, and small messages pass.
//
// If producers give up while they are first in line, those behind them have little time left too. Each would time out while its body is on
// the way, and the link would be busy without adding a job. So after such a failure, the newest job gets the next turn.

const (
	turnsEvery  = 1       // ms between two looks at the links while jobs wait
	turnOverdue = 500     // ms; if other bulk has kept a link busy for so long, the line competes with it
	maxInLine   = 1 << 16 // jobs for one link; the timers of further ones try again
)

// turns has the lines of all links. It implements model.Links.
type turns struct {
	peers.Load
	clock clock.Clock
	alarm *clock.Alarm
	due   atomic.Int64 // ms

	mu    sync.Mutex // taken under the mutex of a shard
	lines map[nodeset.Node]*line
	asked nodeset.Set // the peers in lines
}

// line has the jobs that wait for one link.
type line struct {
	jobs    []jobid.ID
	has     map[jobid.ID]bool
	movedAt unit.Millis
	tooLong bool // since the last turn, the producer of the first job has given up
}

// take removes the job whose turn has come. The line must have one.
func (l *line) take() jobid.ID {
	at := 0
	if l.tooLong {
		at = len(l.jobs) - 1
	}
	l.tooLong = false
	id := l.jobs[at]
	l.remove(at)
	return id
}

func (l *line) remove(at int) {
	delete(l.has, l.jobs[at])
	if at == 0 { // without moving the others
		l.jobs = l.jobs[1:]
		return
	}
	l.jobs = slices.Delete(l.jobs, at, at+1)
}

// IsClear implements model.Links.
func (t *turns) IsClear(peer nodeset.Node) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !t.asked.Has(peer) && t.isIdle(peer)
}

func (t *turns) isIdle(peer nodeset.Node) bool {
	return t.Room(peer) > 0 && !t.Peers.Link(peer).Delayed
}

// LineUp implements model.Links.
func (t *turns) LineUp(peer nodeset.Node, id jobid.ID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.clock.Now()
	if !t.asked.Has(peer) {
		t.asked = t.asked.With(peer)
		t.lines[peer] = &line{has: map[jobid.ID]bool{}, movedAt: now}
		t.due.Store(int64(now + turnsEvery))
		t.alarm.WakeAt(now + turnsEvery)
	}
	if l := t.lines[peer]; !l.has[id] && len(l.jobs) < maxInLine {
		l.jobs = append(l.jobs, id)
		l.has[id] = true
	}
}

// next takes a job whose turn has come out of its line. The line of a link that is down ends, because its jobs try again by themselves.
func (t *turns) next() (peer nodeset.Node, id jobid.ID, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.clock.Now()
	for peer := range t.asked.Each {
		l := t.lines[peer]
		up := t.Peers.Link(peer).Up
		competes := now-l.movedAt >= turnOverdue && t.Peers.TakesLarge(peer)
		if up && len(l.jobs) > 0 && (competes || t.isIdle(peer)) {
			l.movedAt = now
			return peer, l.take(), true
		}
		if !up || len(l.jobs) == 0 {
			t.asked = t.asked.Without(peer)
			delete(t.lines, peer)
		}
	}
	t.due.Store(int64(now + turnsEvery))
	if t.asked.Empty() {
		t.due.Store(clock.Never)
	}
	return 0, id, false
}

// LeaveLines is called when the producer of a job has given up. If the job stays, its timer lines it up again.
func (ss *Shards) LeaveLines(id jobid.ID) {
	t := &ss.turns
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, l := range t.lines {
		if l.has[id] {
			at := slices.Index(l.jobs, id)
			l.tooLong = l.tooLong || at == 0
			l.remove(at)
		}
	}
}

// TurnsDue returns when GiveTurns must be called next. It takes no lock.
func (ss *Shards) TurnsDue() unit.Millis { return unit.Millis(ss.turns.due.Load()) }

// GiveTurns sends the large bodies and results of at most n jobs, as far as their links are ready.
func (ss *Shards) GiveTurns(n int) {
	for range n {
		peer, id, ok := ss.turns.next()
		if !ok {
			return
		}
		ss.ApplyUnlogged(ss.ByHash(id.Hash()), func(s *store.Shard, now unit.Millis, fx *model.Effects) { s.UseTurn(now, &id, peer, fx) })
	}
}

package store

import "github.com/disqo/disqo/store/planted"

// A node with a new link may have missed messages. So it is told all settings and schedules, and the leases of jobs with
// a token. That can be far more than the outbox of a link holds: the caller sets the pace, one CatchUp at a time.
//
// A node that had no space for such a message asks for all of it again. So no node keeps messages for later.

// catchUp says how far the nodes with a new link have been told.
type catchUp struct {
	settings, leases, schedules round
	missed                      Set // nodes that sent something for which this one had no space; see Missed
}

// round is one walk through a table. A node that comes meanwhile waits for the next round, so that a link that keeps
// failing does not keep the others from hearing the end.
type round struct {
	to, next Set
	cursor
	pos int64 // instead of the cursor, for jobs
}

// begin begins the next round if the present one is over. It reports whether there is somebody to tell.
func (r *round) begin() bool {
	if r.done || r.to.Empty() {
		*r = round{to: r.next}
	}
	return !r.to.Empty()
}

func (c *catchUp) add(nodes Set) {
	for _, r := range [...]*round{&c.settings, &c.leases, &c.schedules} {
		r.next = r.next.Or(nodes)
	}
}

// pending reports whether some nodes are still to be told.
func (c *catchUp) pending() bool {
	return c.settings.begin() || c.leases.begin() || c.schedules.begin()
}

// CatchUp goes on with telling the nodes that Relink has named. It writes nothing to the log. more says that it must be
// called again.
func (s *Shard) CatchUp(now int64, fx *Effects) (more bool) {
	c, fits := &s.catchUp, func() bool { return len(fx.Outbox.Buf) < maxOutbox }
	if c.settings.begin() {
		s.settings.step(&c.settings.cursor, func(name string, st *setting) bool {
			if !fits() {
				return false
			}
			if !planted.Is(planted.SilentPause) {
				s.tellSetting(now, c.settings.to, name, st, fx)
			}
			return true
		})
	}
	if r := &c.leases; r.begin() {
		if len(s.tokens) > 0 {
			r.pos = s.walk(r.pos, leaseStep, func(h uint32) { s.tellLease(now, r.to, h, fx) })
		}
		r.done = len(s.tokens) == 0 || r.pos < 0
	}
	if c.schedules.begin() {
		s.schedules.step(&c.schedules.cursor, func(_ string, sc *schedule) bool {
			if !fits() {
				return false
			}
			if sc.At > 0 {
				s.sendSchedule(now, sc, c.schedules.to, fx)
			}
			return true
		})
	}
	return c.pending()
}

// leaseStep is how many positions of jobs one CatchUp visits.
const leaseStep = 2048

// noteMissed is called when this node has no space for a message that its sender repeats only over a new link.
func (s *protocol) noteMissed(from uint16) { s.catchUp.missed = s.catchUp.missed.With(from) }

// Missed returns the nodes that sent something for which this one had no space. Call AskAgain a little later.
func (s *Shard) Missed() Set { return s.catchUp.missed }

// FlagRepeat says in a PURGE without a queue and classes: tell me everything again, as over a new link. Version 0.2
// ignores that message.
const FlagRepeat = FlagSearch

// AskAgain asks the nodes that Missed returns to repeat everything, except those that are asked already.
func (s *Shard) AskAgain(now int64, asked Set, fx *Effects) {
	s.send(now, s.catchUp.missed.Minus(asked), false, &Message{Kind: MsgPurge, Flags: FlagRepeat, Who: Self}, fx)
	s.catchUp.missed = Set{}
}

// Settings that have ended and deleted schedules are kept for nodes that have not heard of them.
const (
	keptForAbsent = 7 * 24 * 3600_000 // milliseconds: a node that was away for longer does not hear of them
	heardAfter    = 10_000            // milliseconds after which a message has arrived, or its link has failed
	membersKnown  = 1000              // milliseconds after its start, when a node knows its peers
	expiryPause   = 60_000            // milliseconds between two searches for old ones, unless memory is short
)

// expiry says how far the search for old settings and deleted schedules is.
type expiry struct {
	settings, schedules cursor
	nextAt              int64 // when the next search begins
	absentAt            int64 // when some node was last away, or still to be told; 0 before the first search
}

// dropEnded goes on with forgetting settings that have ended and deleted schedules. If memory is short, it does not keep
// them for nodes that may join later: it forgets those that all members have heard of.
func (s *protocol) dropEnded(now int64) {
	e, v := &s.expiry, s.view
	if e.absentAt == 0 || !v.Known.In(v.Linked.Or(v.Leavers)) || !v.Known.Empty() && s.catchUp.pending() {
		e.absentAt = now
	}
	before := now - keptForAbsent
	switch {
	case s.pressure == MemoryEnough:
	case v.Known.Empty() && now-e.absentAt > membersKnown:
		before, e.nextAt = maxTime, now
	case now-e.absentAt > heardAfter:
		before, e.nextAt = now-heardAfter, now
	}
	if now < e.nextAt {
		return
	}
	settings := s.settings.step(&e.settings, func(name string, st *setting) bool {
		if st.pause == 0 && st.latest() < before {
			s.dropSetting(name, st)
		}
		return true
	})
	schedules := s.schedules.step(&e.schedules, func(_ string, sc *schedule) bool {
		if sc.Text == "" && sc.At < before {
			s.dropSchedule(sc)
		}
		return true
	})
	if settings && schedules {
		e.settings, e.schedules, e.nextAt = cursor{}, cursor{}, now+expiryPause
	}
}

package protocol

import (
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file sends, repeats and expires the entries of the replicated table. table/settings.go stores them, and settings_relay.go passes
// on those of other nodes.

// writeEntry merges an entry that this node has made, and sends it to all others. That includes nodes whose link does not
// answer: they get no new link if they recover in time.
func (s *Shard) writeEntry(e settings.Entry, fx *model.Effects) {
	s.Table.MergeEntry(e, fx)
	if !e.Ended() || !planted.Is(planted.UnsentEntry) {
		s.sendEntry(s.Table.View().Known, e, fx)
	}
}

// sendEntry sends an entry when this node's AOF has it: others delete jobs or count a run because of it. Pauses, rules and rates
// do not wait, so that they reach the others before their client gets the reply.
func (s *Shard) sendEntry(to nodeset.Set, e settings.Entry, fx *model.Effects) {
	for _, m := range e.Messages() {
		switch m.(type) {
		case *wire.Pause:
			s.send(to, m, fx)
		case *wire.Rules, *wire.RateUse:
			s.send(to.And(s.Table.View().Connected), m, fx)
		default:
			s.sendAfterAOF(to, m, fx)
		}
	}
}

// recentEntry is how long an entry counts as recent, in milliseconds.
const recentEntry = 600_000

// resendEntries goes on with sending the table to nodes with a new link. Recent entries go to all nodes, because the link
// that has changed may be that of their writer, which was lost before it had reached everybody.
func (s *Shard) resendEntries(now unit.Millis, to nodeset.Set, at *settings.Cursor, fx *model.Effects) (done bool) {
	return s.Table.Settings().Step(at, func(row *settings.Row) bool {
		switch {
		case len(fx.Outbox.Buf) >= model.MaxOutbox:
			return false
		case planted.Is(planted.SilentPause):
		case now-row.WrittenAt() <= recentEntry:
			s.sendEntry(to.Or(s.Table.View().Available()), row.Entry, fx)
		default:
			s.sendEntry(to, row.Entry, fx)
		}
		return true
	})
}

// clearEntries makes all entries blank, because this node has left its cluster. expireEntries forgets them.
func (s *Shard) clearEntries(fx *model.Effects) {
	for row := range s.Table.Settings().All {
		blank := row.Blank()
		if q, ok := row.Entry.(*settings.Queue); ok && q.PausedFor != 0 { // only its entry ends a pause-tube
			blank = &settings.Queue{Name: q.Name, PausedFor: q.PausedFor, TubePausedAt: q.TubePausedAt}
		}
		s.Table.StoreEntry(blank, fx)
	}
	s.expiry.nextAt = 0
}

// Entries that have ended are kept for nodes that have not received them. All times are in milliseconds.
const (
	keptForAbsent = 7 * 24 * 3600_000 // a node that was away for longer does not get them
	arrivalTime   = 10_000            // after it a message has arrived, or its link has failed
	membersKnown  = 1000              // after its start, a node knows its peers
	expiryPause   = 60_000            // between two sweeps for old entries, unless memory is short
)

// entryExpiry says how far the sweep for old entries is.
type entryExpiry struct {
	at       settings.Cursor
	nextAt   unit.Millis // when the next sweep begins
	absentAt unit.Millis // when some member was last away or behind; 0 before the first sweep
}

// allMembersCurrent reports whether each member has a link, and was sent the whole table over it.
func (s *Shard) allMembersCurrent() bool {
	v := s.Table.View()
	return v.Known.Empty() || v.Known.In(v.Ready) && !s.catchUp.pending()
}

// expireEntries goes on with forgetting entries that have ended. If memory is short, it does not keep them for nodes that
// may join later: it forgets those that all members have.
func (s *Shard) expireEntries(now unit.Millis) {
	e := &s.expiry
	if e.absentAt == 0 || !s.allMembersCurrent() {
		e.absentAt = now
	}
	before := now - keptForAbsent
	switch {
	case s.Table.Pressure() == model.MemoryEnough:
	case s.Table.View().Known.Empty() && now-e.absentAt > membersKnown:
		e.nextAt = now
		before = model.MaxTime
	case now-e.absentAt > arrivalTime:
		e.nextAt = now
		before = now - arrivalTime
	}
	if now < e.nextAt {
		return
	}
	done := s.Table.Settings().Step(&e.at, func(row *settings.Row) bool {
		if s.isObsolete(now, before, row.Entry) {
			s.Table.DropEntry(row)
		}
		return true
	})
	if done {
		e.at = settings.Cursor{}
		e.nextAt = now + expiryPause
	}
}

// isObsolete reports whether an entry can be forgotten. One that has ended must have been written before a time.
func (s *Shard) isObsolete(now, before unit.Millis, e settings.Entry) bool {
	if use, ok := e.(*settings.RateUse); ok {
		return use.Until <= s.Table.ToClusterTime(now)
	}
	return e.Ended() && e.WrittenAt() < before
}

// recordRate follows a delivery from a queue with limits. It tells the AOF and the other nodes what a successor needs to go on with the rate.
func (s *Shard) recordRate(now unit.Millis, q *queues.Queue, fx *model.Effects) {
	if use := s.Queues.TakeRateUse(now, q); use != nil {
		s.writeEntry(use, fx)
	}
}

// maxRulesEntries is how many entries of a shard make SetRulesEntry refuse new ones. Deleted ones count.
const maxRulesEntries = 1 << 15

// SetRulesEntry sets the text of an entry for all nodes, or deletes the entry if text is empty. It wins against each one that this
// node knows, whatever the clocks say.
func (s *Shard) SetRulesEntry(now unit.Millis, name, text string, fx *model.Effects) error {
	if s.Table.Settings().Find(settings.KindRules, name) == nil && s.Table.Settings().Len(settings.KindRules) >= maxRulesEntries {
		return model.RuleErrorf("too many patterns have had settings, and each counts for seven days after QUNSET; use one glob for many queues")
	}
	s.writeEntry(&settings.Rules{Name: name, Text: text, At: max(now, s.Table.Settings().RulesOf(name).At+1)}, fx)
	return nil
}

// RulesText returns the text of an entry, "" if there is none.
func (s *Shard) RulesText(name string) string { return s.Table.Settings().RulesOf(name).Text }

// RulesEntries returns the names of all entries that are not deleted.
func (s *Shard) RulesEntries() (names []string) {
	for row := range s.Table.Settings().Of(settings.KindRules) {
		if _, name := row.Key(); !row.Ended() {
			names = append(names, name)
		}
	}
	return names
}

// SendRules sends nodes an entry, without waiting for its turn in CatchUp.
func (s *Shard) SendRules(to nodeset.Set, name string, fx *model.Effects) {
	s.sendEntry(to, s.Table.Settings().RulesOf(name), fx)
}

package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// The holders of a job must know whether a consumer has it, and at which node it waits: otherwise they could not take over
// the right jobs when a node dies. Most jobs are done within moments, so a node collects its announcements and sends only what is
// still true after one or two periods.

// noticePeriod is in milliseconds.
const noticePeriod = 70

// noticeKeep is how many entries an empty list of notices keeps memory for.
const noticeKeep = 1 << 15

// notices has the jobs that were delivered here, or have come here, and whose holders do not know yet.
type notices struct {
	fresh, ripe []notice    // of this period, and of the one before
	told        int         // entries of ripe that are done
	at          unit.Millis // when ripe is due; 0: both lists are empty
}

// notice says what state a job was in. If the job has changed since, a later item or message says so.
type notice struct {
	h       jobid.Handle
	version table.Version
}

func (s *Shard) noticeOf(h jobid.Handle) notice {
	return notice{h, s.Table.Slot(h).Version()}
}

// announceSoon tells the other holders a little later that this node has a job, if that is still so.
func (s *Shard) announceSoon(now unit.Millis, h jobid.Handle) {
	if s.Table.Copies(h) == nil || s.Table.Slot(h).Retry() == 0 || planted.Is(planted.UntoldDelivery) {
		return
	}
	n := &s.notices
	n.fresh = append(n.fresh, s.noticeOf(h))
	if n.at == 0 {
		n.at = now + noticePeriod
	}
}

// tickNotices makes the announcements that are due, until the outbox is full.
func (s *Shard) tickNotices(now unit.Millis, fx *model.Effects) {
	n := &s.notices
	if n.at == 0 || now < n.at {
		return
	}
	for ; n.told < len(n.ripe); n.told++ {
		if len(fx.Outbox.Buf) >= model.MaxOutbox {
			return
		}
		if item := n.ripe[n.told]; s.Table.InUse(item.h) && s.noticeOf(item.h) == item {
			s.announce(now, s.Table.Others(item.h), item.h, fx)
		}
	}
	if cap(n.ripe) > noticeKeep {
		n.ripe = nil
	}
	n.fresh, n.ripe = n.ripe, n.fresh
	n.fresh = n.fresh[:0]
	n.told = 0
	n.at = now + noticePeriod
	if len(n.ripe) == 0 {
		n.at = 0
	}
}

// The values of the argument byClient.
const (
	causedByClient = true
	causedByNode   = false
)

// sendQueued tells nodes that a job is in the queue here. byClient says that a command has put it there.
func (s *Shard) sendQueued(h jobid.Handle, to nodeset.Set, byClient bool, fx *model.Effects) {
	attributes := s.Table.AttributesWithoutReason
	if byClient {
		attributes = s.Table.AttributesOf
	}
	s.send(to, &wire.Queued{Location: s.locationOf(h, nodeset.Self, s.Table.Slot(h).RetryMillis(), attributes(h)), ByClient: byClient}, fx)
}

// sendLeased tells nodes that a consumer of this node has a job, or that the job backs off here. byClient says that a
// command has just caused that.
func (s *Shard) sendLeased(now unit.Millis, h jobid.Handle, to nodeset.Set, byClient bool, fx *model.Effects) {
	m := &wire.Leased{Location: s.locationOf(h, nodeset.Self, s.Table.Slot(h).Due()-now, s.Table.AttributesOf(h)), Holders: s.Table.Holders(h), ByClient: byClient}
	m.BackingOff = m.Attributes != nil && m.Attributes.BackingOff
	m.Uncounted = s.Table.Attributes(h).Uncounted()
	m.Progress = s.Table.ProgressOf(h)
	s.send(to, m, fx)
}

// locationOf returns the announcement that a node has a job for so many milliseconds.
func (s *Shard) locationOf(h jobid.Handle, node nodeset.Node, left unit.Millis, a *wire.Attributes) wire.Location {
	j := s.Table.Slot(h)
	return wire.Location{ID: *j.ID(), Node: node, Number: s.Table.Copies(h).Number(), Left: left, Counts: j.Counts(), Attributes: a, Tie: s.Table.TieOf(j.ID())}
}

// announce tells holders that this node has a job, if it does.
func (s *Shard) announce(now unit.Millis, to nodeset.Set, h jobid.Handle, fx *model.Effects) (has bool) {
	j := s.Table.Slot(h)
	c := s.Table.Copies(h)
	switch {
	case c == nil:
		return false
	case j.IsBusy(now):
		s.sendLeased(now, h, to, causedByNode, fx)
	case j.State() == jobstate.Queued:
		s.sendQueued(h, to, causedByNode, fx)
	case j.State() == jobstate.Delayed:
		s.send(to, &wire.Delayed{ID: *j.ID(), Adopted: s.Table.IsAdopted(h), MayYield: true}, fx)
	default:
		return false
	}
	return true
}

// relayLocation passes on the announcement of another node. The time since it came is taken off.
func (s *Shard) relayLocation(now unit.Millis, h jobid.Handle, to nodeset.Set, fx *model.Effects) {
	c := s.Table.Copies(h)
	l := s.locationOf(h, c.Owner(), c.Until()-now, s.Table.AttributesWithoutReason(h))
	if c.Location() == ownership.OnLease {
		backingOff := l.Left > s.Table.Slot(h).RetryMillis() || l.Attributes != nil && l.Attributes.WaitsElsewhere
		s.send(to, &wire.Leased{Location: l, Holders: s.Table.Holders(h), BackingOff: backingOff, Uncounted: s.Table.Attributes(h).Uncounted()}, fx)
	} else {
		s.send(to, &wire.Queued{Location: l}, fx)
	}
}

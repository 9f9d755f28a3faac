package absence

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

const (
	// scarceBytes bounds the queues of one report. If there are more, any queue may have such jobs.
	scarceBytes    = 32 << 10
	scarceOverhead = 32 // what a queue counts besides its name

	// shrinkEvery is how often a report may drop queues, in milliseconds. So a queue that is often empty causes few messages.
	shrinkEvery = 1000

	onlyHereBatch = 4096 // jobs that are visited before the shard's lock is released for a moment
)

// ownReport is the latest report of this node.
type ownReport struct {
	wire.Coverage
	version   uint64 // 0: there is none yet
	madeAt    unit.Millis
	takeovers uint64 // how often TakenOver has changed
}

// told says which report a peer has got, and over which link.
type told struct{ version, takeovers, session uint64 }

// scarceSet collects the queues of a report.
type scarceSet struct {
	queues  map[wire.Scarce]struct{}
	bytes   int
	omitted bool

	counted nodeset.Set // the members when the queues were collected
	settled bool        // the shards count no copies at former members
}

// setOf returns the queues of a report.
func setOf(report *wire.Coverage) *scarceSet {
	set := &scarceSet{omitted: report.Omitted}
	for _, s := range report.Scarce {
		set.add(s)
	}
	return set
}

// add reports whether there is room for further queues.
func (set *scarceSet) add(s wire.Scarce) bool {
	if _, has := set.queues[s]; has || set.omitted {
		return !set.omitted
	}
	set.bytes += scarceOverhead + len(s.Queue)
	if set.bytes > scarceBytes {
		set.omit()
		return false
	}
	if set.queues == nil {
		set.queues = map[wire.Scarce]struct{}{}
	}
	set.queues[s] = struct{}{}
	return true
}

// omit makes the set stand for all queues.
func (set *scarceSet) omit() {
	set.queues = nil
	set.omitted = true
}

// compareTo says how the set differs from the queues of a report.
func (set *scarceSet) compareTo(report *wire.Coverage) (grows, shrinks bool) {
	if set.omitted || report.Omitted {
		return !report.Omitted, !set.omitted
	}
	common := 0
	for _, s := range report.Scarce {
		if _, has := set.queues[s]; has {
			common++
		}
	}
	return common < len(set.queues), common < len(report.Scarce)
}

// sorted returns the queues in an order that does not depend on chance.
func (set *scarceSet) sorted() []wire.Scarce {
	rank := func(s wire.Scarce) int {
		if s.Ended {
			return -int(s.Copies)
		}
		return int(s.Copies)
	}
	return slices.SortedFunc(maps.Keys(set.queues), func(a, b wire.Scarce) int {
		return cmp.Or(cmp.Compare(a.Queue, b.Queue), cmp.Compare(rank(a), rank(b)))
	})
}

// merged returns what follows from two reports of a node that is down. The nodes may have lost touch with it at different times, and only a
// report of its stop is known to be the later one.
func merged(a, b *wire.Coverage) *wire.Coverage {
	if a.StartID == b.StartID && a.Stopped != b.Stopped {
		if a.Stopped {
			return a
		}
		return b
	}
	set := setOf(a)
	for _, s := range b.Scarce {
		set.add(s)
	}
	return &wire.Coverage{
		Node: a.Node, StartID: a.StartID, Stopped: a.Stopped && b.Stopped, ByMajority: a.ByMajority && b.ByMajority,
		Counted: union(a.Counted, b.Counted), Copies: min(a.Copies, b.Copies), Scarce: set.sorted(), Omitted: set.omitted || b.Omitted,
	}
}

// union returns a new list, in order.
func union(a, b []nodeset.ID) []nodeset.ID {
	all := slices.Concat(a, b)
	slices.SortFunc(all, func(x, y nodeset.ID) int { return bytes.Compare(x[:], y[:]) })
	return slices.Compact(all)
}

func everyQueue(wire.Scarce) bool { return true }

// findScarce returns the wanted ones of the queues with jobs that have fewer copies than a confirmed job usually has.
func (a *Absence) findScarce(wanted func(wire.Scarce) bool) *scarceSet {
	below := a.promised()
	h := a.peers.Holders()
	set := &scarceSet{counted: h.Members, settled: !h.CheckDue}
	for _, sh := range a.shards.All() {
		sh.Read(func(s *store.Shard) {
			set.settled = set.settled && !s.Repair.IsVerifying(nodeset.Set{})
			doubtful := s.Repair.Unverified().Or(h.Unchecked).And(h.Restarted).And(h.Alive).Len() // they may be empty
			s.Queues.Scarce(below, doubtful, func(found wire.Scarce) bool { return !wanted(found) || set.add(found) })
		})
	}
	return set
}

// ReportStop makes the last report of a node that has handed its jobs over to the peers that stay. Copies at nodes that stop
// with it do not count.
func (a *Absence) ReportStop(stay nodeset.Set) {
	set := a.findScarce(func(s wire.Scarce) bool { return s.Ended || s.Copies > 1 })
	for _, sh := range a.shards.All() {
		for cursor := new(model.Cursor); !cursor.Done() && !set.omitted; {
			sh.Read(func(s *store.Shard) {
				s.Leaving.QueuesOnlyHere(cursor.For(onlyHereBatch), stay, func(found wire.Scarce) { set.add(found) })
			})
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	set.settled = set.settled || a.promised() <= 2 // then only the walk above has named jobs
	last := a.draft(set)
	last.Stopped = true
	a.renew(last, set)
	a.tellPeers()
}

// report makes a new report if something has changed, and sends it to the peers that lack it. The caller holds a.mu.
func (a *Absence) report(scarce *scarceSet) {
	own := &a.own
	next := a.draft(scarce)
	grows, shrinks := scarce.compareTo(&own.Coverage)
	mayShrink := a.clock.Now()-own.madeAt >= shrinkEvery
	sameSelf := next.Node == own.Node && next.Copies == own.Copies && next.ByMajority == own.ByMajority
	samePeers := slices.Equal(next.TakenOver, own.TakenOver) && slices.Equal(next.Ended, own.Ended) && slices.Equal(next.Counted, own.Counted)
	changes := grows || shrinks && mayShrink || !sameSelf || !samePeers
	if changes && !own.Stopped {
		a.renew(next, scarce)
	}
	a.tellPeers()
}

// draft returns the present report without its queues.
func (a *Absence) draft(scarce *scarceSet) wire.Coverage {
	v := a.peers.View()
	report := wire.Coverage{Node: a.peers.Self.NodeID(), StartID: a.peers.Self.StartID, Copies: uint8(a.promised()), ByMajority: a.peers.Voters() > 1}
	for number := range v.Members().Each {
		if id := a.peers.Index.ID(number); a.peerOf(id).takenOver {
			report.TakenOver = append(report.TakenOver, id)
			if v.Ended.Has(number) {
				report.Ended = append(report.Ended, id)
			}
		}
	}
	for number := range v.Members().Or(scarce.counted).Each {
		report.Counted = append(report.Counted, a.peers.Index.ID(number))
	}
	var former []nodeset.ID
	if !scarce.settled {
		former = a.own.Counted
	}
	report.Counted = union(report.Counted, former)
	return report
}

func (a *Absence) renew(next wire.Coverage, scarce *scarceSet) {
	own := &a.own
	if !slices.Equal(next.TakenOver, own.TakenOver) {
		own.takeovers++
	}
	own.Coverage = next
	own.Scarce = scarce.sorted()
	own.Omitted = scarce.omitted
	own.version++
	own.madeAt = a.clock.Now()
}

// tellPeers sends the report of this node where it is missing. After a takeover and over a new link, those of the nodes that are down go
// first, because the peer may have missed them.
func (a *Absence) tellPeers() {
	v := a.peers.View()
	for number := range v.Members().And(v.Connected).Each {
		p := a.peerOf(a.peers.Index.ID(number))
		link := a.peers.Link(number)
		due := told{version: a.own.version, takeovers: a.own.takeovers, session: link.Session}
		if p.told == due {
			continue
		}
		send := func(report *wire.Coverage) bool {
			return a.peers.Send(nodeset.Of(number), wire.KindCoverage, report.Append, nil)
		}
		taken := true
		passesOn := p.told.session != due.session || p.told.takeovers != due.takeovers
		for _, id := range a.own.TakenOver {
			if down := a.byNode[id]; passesOn && down != nil && down != p && down.report != nil {
				taken = send(down.report) && taken
			}
		}
		if send(&a.own.Coverage) && taken {
			p.told = due
		}
	}
}

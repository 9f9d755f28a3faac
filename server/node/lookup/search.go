package lookup

import (
	"github.com/disqo/disqo/server/node/round"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// stage says how far a lookup is with asking the other nodes.
type stage uint8

const (
	unasked    stage = iota
	firstRound       // it awaits the nodes that answer
	lastRound        // it awaits all members
	stopped
)

// step is what a lookup must do next.
type step uint8

const (
	keepWaiting step = iota
	askAll
	finish
)

// advance goes on with a lookup as far as the answers allow. Any goroutine may call it at any time.
func (ls *Lookups) advance(l *lookup) {
	next, queues := ls.takeAnswers(l)
	for next == askAll {
		ls.openSearch(l)
		next, queues = ls.takeAnswers(l)
	}
	if next == finish {
		ls.endLookup(l, queues)
	}
}

// takeAnswers decides about the next step. Only one caller is told to take it.
//
// Invariant: a job counts as unknown only when all members have denied it in the last round.
func (ls *Lookups) takeAnswers(l *lookup) (next step, queues []string) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if l.stage == unasked {
		l.stage = firstRound
		return askAll, nil
	}
	if l.search == nil {
		return keepWaiting, nil
	}
	awaited, mustRepeat := l.search.Awaited(), false
	for _, a := range l.search.Take() {
		switch details := a.Value.Details; {
		case len(details) == 0:
			l.outdated, mustRepeat = l.outdated.With(a.From), true
		case details[0].Known:
			l.stop()
			return finish, []string{details[0].Queue}
		}
	}
	switch {
	case mustRepeat:
	case !awaited.Empty():
		if l.stage == lastRound && awaited.And(round.Answering(ls.peers.View())).Empty() {
			l.settle()
		}
		return keepWaiting, nil
	case l.stage == lastRound:
		l.stop()
		return finish, nil
	default:
		l.stage = lastRound
	}
	l.closeSearch()
	return askAll, nil
}

// openSearch asks all nodes. The search has no deadline of its own: it ends with its lookup.
func (ls *Lookups) openSearch(l *lookup) {
	ls.mu.Lock()
	awaitSilent := l.stage == lastRound
	ls.mu.Unlock()
	plain := ls.Through(ls.shards.Plain())
	search := round.Open[*wire.Results](ls.rounds, round.Question{
		Everyone: true, Repeat: true, AwaitSilent: awaitSilent, Eager: true,
		Send: func(number uint64, to uint16) bool { return plain.send(l, number, to) },
		Wake: func() { plain.advance(l) },
	})
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l.search = search
	if l.stage == stopped {
		l.closeSearch()
	}
}

// send asks one node. It locks no shard, so it also works in a TxLock.
func (ls *Lookups) send(l *lookup, number uint64, to uint16) bool {
	ls.mu.Lock()
	l.number = max(l.number, number)
	outdated := l.outdated.Has(to)
	ls.mu.Unlock()
	if !outdated {
		return ls.ownerCalls.AskForDetails(number, to, l.id)
	}
	m := &wire.Lookup{ID: l.id, Round: uint8(number)}
	return ls.peers.Send(nodeset.Of(to), wire.KindLookup, m.Append, nil)
}

// stop ends the questions of a lookup for good. The caller holds Lookups.mu.
func (l *lookup) stop() {
	l.stage = stopped
	l.closeSearch()
}

func (l *lookup) closeSearch() {
	if l.search != nil {
		l.search.Close()
		l.search = nil
	}
}

// Answer handles a LOOKUP of version 0.4.
//
// Invariant: it changes no job, so it also answers on a full disk.
func (ls *Lookups) Answer(sh *shards.Shard, from uint16, m *wire.Lookup) {
	ls.shards.ApplyUnlogged(sh, func(s *store.Shard, _ int64, fx *store.Effects) { s.AnswerQueue(from, m, fx) })
}

// Receive handles the answer of version 0.4 to a LOOKUP.
//
// Invariant: a denial counts only for the round that has asked for it.
func (ls *Lookups) Receive(from uint16, m *wire.Found) {
	var number uint64
	ls.mu.Lock()
	if l := ls.byID[m.ID]; l != nil {
		number = l.number
	}
	ls.mu.Unlock()
	if m.Known || m.Round == uint8(number) {
		round.Deliver(ls.rounds, number, from, &wire.Results{Details: []wire.Detail{{Known: m.Known, Queue: string(m.Queue)}}})
	}
}

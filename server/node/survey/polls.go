package survey

import (
	"bytes"
	"slices"
	"sync"

	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A survey asks its questions one after the other. This file carries a question to the nodes, and their answers back.

// Times in milliseconds.
const (
	pollRecheck = 100    // how often a poll looks whether the nodes that it waits for still answer
	pollRepeat  = 1000   // a question that a new link may have lost is repeated after this time, which doubles
	pollLasts   = 60_000 // the poll of a client that has gone is forgotten after this time or twice as much
)

// poll is one question to several nodes.
type poll struct {
	question wire.Survey
	wake     func()
	askedAt  int64
	repeatAt int64

	// Under polls.mu, until the poll is over.
	waiting nodeset.Set
	answers []nodeAnswer // that of this node is the first
}

type nodeAnswer struct {
	from uint16
	*wire.Surveyed
}

// polls has the open polls of a node by their numbers.
type polls struct {
	mu            sync.Mutex
	count         uint64
	recent, older map[uint64]*poll
	turnedAt      int64
}

// forget removes a poll. The caller holds mu.
func (ps *polls) forget(p *poll) {
	delete(ps.recent, p.question.Round)
	delete(ps.older, p.question.Round)
}

// Upkeep forgets the polls that nobody looks after.
func (sy *Surveys) Upkeep() {
	ps, now := &sy.polls, sy.clock.Now()
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if now-ps.turnedAt >= pollLasts {
		ps.recent, ps.older, ps.turnedAt = nil, ps.recent, now
	}
}

// openPoll asks this node and some peers. wake is called when the last peer has answered.
func (sy *Surveys) openPoll(question wire.Survey, peers nodeset.Set, wake func()) *poll {
	ps, now := &sy.polls, sy.clock.Now()
	p := &poll{question: question, wake: wake, askedAt: now, repeatAt: now + pollRepeat, waiting: peers}
	p.answers = append(p.answers, nodeAnswer{nodeset.Self, sy.answerSurvey(nodeset.Self, &question)})
	ps.mu.Lock()
	if ps.recent == nil {
		ps.recent = map[uint64]*poll{}
	}
	ps.count++
	p.question.Round = sy.peers.Self.StartID + ps.count // an answer to the previous process must not fit
	ps.recent[p.question.Round] = p
	ps.mu.Unlock()
	sy.sendSurvey(peers, p.question.Append)
	return p
}

// pollIsOver reports whether all peers have answered, apart from those whose links have stopped working.
func (sy *Surveys) pollIsOver(p *poll) bool {
	ps, now := &sy.polls, sy.clock.Now()
	ps.mu.Lock()
	p.waiting = p.waiting.And(peers.Working(sy.peers.View()))
	waiting := p.waiting
	if waiting.Empty() {
		ps.forget(p)
	}
	ps.mu.Unlock()
	if !waiting.Empty() && now >= p.repeatAt {
		p.repeatAt = now + (now - p.askedAt)
		sy.sendSurvey(waiting, p.question.Append)
	}
	return waiting.Empty()
}

func (sy *Surveys) sendSurvey(to nodeset.Set, encode func([]byte) []byte) {
	sy.peers.Send(to, wire.KindSurvey, encode, nil)
}

// Receive handles a question or an answer.
//
// Invariant: a question changes no job, and a poll counts one answer of each node.
func (sy *Surveys) Receive(from uint16, payload []byte) error {
	question, answer, err := wire.DecodeSurvey(bytes.Clone(payload))
	switch {
	case question != nil:
		sy.sendSurvey(nodeset.Of(from), sy.answerSurvey(from, question).Append)
	case answer != nil:
		if p := sy.polls.note(from, answer); p != nil {
			p.wake()
		}
	}
	return err
}

// note keeps an answer. It returns its poll if that has all answers now.
func (ps *polls) note(from uint16, answer *wire.Surveyed) *poll {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	p := ps.recent[answer.Round]
	if p == nil {
		p = ps.older[answer.Round]
	}
	if p == nil || !p.waiting.Has(from) || len(answer.Shares) != len(p.question.Queues) {
		return nil
	}
	// The order of the answers must not depend on the network.
	at, _ := slices.BinarySearchFunc(p.answers, from, func(a nodeAnswer, from uint16) int { return int(a.from) - int(from) })
	p.answers = slices.Insert(p.answers, at, nodeAnswer{from, answer})
	if p.waiting = p.waiting.Without(from); !p.waiting.Empty() {
		return nil
	}
	ps.forget(p)
	return p
}

// answerSurvey answers the question of a node. It gives no page while much waits for the link, so that reads never keep jobs from
// being copied.
func (sy *Surveys) answerSurvey(from uint16, question *wire.Survey) *wire.Surveyed {
	answer := &wire.Surveyed{Round: question.Round, Shares: make([]wire.Share, len(question.Queues))}
	for i, name := range question.Queues {
		answer.Shares[i] = sy.shareOf(name)
	}
	if question.Page.Count == 0 {
		return answer
	}
	if answer.Busy = from != nodeset.Self && sy.peers.Backlogged(from); !answer.Busy {
		name := question.Queues[0]
		sy.shards.ReadSettled(sy.shards.ByQueue(name), func(s *store.Shard) { s.Page(name, &question.Page, answer) })
	}
	return answer
}

// shareOf returns what this node has of a queue.
func (sy *Surveys) shareOf(name []byte) (share wire.Share) {
	sy.shards.ReadSettled(sy.shards.ByQueue(name), func(s *store.Shard) { share = s.Share(sy.clock.Now(), name) })
	mayGrow := share.Known && sy.recovery.MayFindJobs()
	share.Moving = share.Moving || mayGrow
	share.List = share.List || sy.rules.Book().For(name).Limited()
	return share
}

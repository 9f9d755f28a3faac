package queuequery

import (
	"bytes"

	"github.com/disqo/disqo/server/node/round"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A query asks its questions one after the other. This file carries a question to the nodes, and their answers back.

// poll is one question to several nodes.
type poll struct {
	*round.Round[*wire.SurveyReply]
	question wire.Survey
	answers  []nodeAnswer // that of this node is the first; collect adds the others
}

type nodeAnswer struct {
	from nodeset.Node
	*wire.SurveyReply
}

// openPoll asks this node and some peers. For wait and wake, see round.Question.
func (qs *Queries) openPoll(question wire.Survey, peers nodeset.Set, wait unit.Millis, wake func()) *poll {
	p := &poll{question: question, answers: []nodeAnswer{{nodeset.Self, qs.answerQuery(nodeset.Self, &question)}}}
	send := func(number uint64, to nodeset.Node) bool {
		numbered := p.question
		numbered.Round = number
		return qs.send(to, numbered.Append)
	}
	p.Round = round.Open[*wire.SurveyReply](qs.rounds, round.Question{To: peers, Send: send, Repeat: true, Wait: wait, Wake: wake})
	return p
}

// collect takes the answers of a poll that is over. It reports false if a peer whose link works has given no usable one.
func (p *poll) collect() bool {
	for _, a := range p.Take() {
		if len(a.Value.Shares) != len(p.question.Queues) {
			return false
		}
		p.answers = append(p.answers, nodeAnswer{a.From, a.Value})
	}
	return !p.TimedOut()
}

func (qs *Queries) send(to nodeset.Node, encode func([]byte) []byte) bool {
	return qs.peers.Send(nodeset.Of(to), wire.KindSurvey, encode, nil)
}

// Receive handles a question or an answer.
//
// Invariant: a question changes no job, and a poll counts one answer of each node.
func (qs *Queries) Receive(from nodeset.Node, payload []byte) error {
	question, answer, err := wire.DecodeSurvey(bytes.Clone(payload))
	switch {
	case question != nil:
		qs.send(from, qs.answerQuery(from, question).Append)
	case answer != nil:
		round.Deliver(qs.rounds, answer.Round, from, answer)
	}
	return err
}

// answerQuery answers the question of a node. It gives no page while much waits for the link, so that reads never keep jobs from
// being copied.
func (qs *Queries) answerQuery(from nodeset.Node, question *wire.Survey) *wire.SurveyReply {
	answer := &wire.SurveyReply{Round: question.Round, Shares: make([]wire.Share, len(question.Queues))}
	for i, name := range question.Queues {
		answer.Shares[i] = qs.ShareOf(name)
	}
	if question.Page.Count == 0 {
		return answer
	}
	answer.Busy = from != nodeset.Self && qs.peers.Backlogged(from)
	if !answer.Busy {
		name := question.Queues[0]
		qs.shards.ReadSettled(qs.shards.ByQueue(name), func(s *store.Shard) { s.Page(name, &question.Page, answer) })
	}
	return answer
}

// Rejoins reports whether this node is back from a freeze or a partition with jobs of a queue that no node may count yet.
func (qs *Queries) Rejoins(name []byte) (rejoins bool) {
	qs.shards.ReadQueue(name, func(s *store.Shard) { rejoins = s.Rejoins(qs.clock.Now(), name) })
	return rejoins
}

// ShareOf returns what this node has of a queue.
func (qs *Queries) ShareOf(name []byte) (share wire.Share) {
	qs.shards.ReadSettled(qs.shards.ByQueue(name), func(s *store.Shard) { share = s.Share(qs.clock.Now(), name) })
	mayGrow := share.Known && qs.recovery.MayFindJobs()
	share.Moving = share.Moving || mayGrow
	share.List = share.List || qs.rules.Book().For(name).Limited()
	return share
}

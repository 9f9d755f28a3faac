package queuequery

import (
	"slices"

	"github.com/disqo/disqo/server/node/absence"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/round"
	"github.com/disqo/disqo/server/node/rulebook"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A read never moves jobs. If the leader has not gathered a queue, a query asks all nodes what they have of it, and adds that
// up. reads.go merges their jobs.

// Times in milliseconds.
const (
	queryPause = 10   // before a question is asked again, because jobs were moving or a link was busy
	movingWait = 2000 // after this time, a query counts although jobs are moving
)

// Leader is what queries need from package leader, which documents the methods.
type Leader interface {
	Leads() bool
	Epoch() uint64
	Followers() nodeset.Set
}

// Recovery is the same for package recovery.
type Recovery interface{ MayFindJobs() bool }

// Queries begins the queries of a node, and answers those of its peers.
type Queries struct {
	*state
	shards *shards.Shards
}

// state is what Queries shares with the results of Through.
type state struct {
	clock    clock.Clock
	peers    *peers.Peers
	rules    *rulebook.Rules
	leader   Leader
	recovery Recovery
	rounds   *round.Table
}

// New returns the Queries of a node.
func New(c clock.Clock, p *peers.Peers, rounds *round.Table, ss *shards.Shards, rules *rulebook.Rules, l Leader, rc Recovery) Queries {
	return Queries{&state{clock: c, peers: p, rounds: rounds, rules: rules, leader: l, recovery: rc}, ss}
}

// Through returns the Queries for the shards of a TxLock or a Replacement.
func (qs *Queries) Through(ss *shards.Shards) Queries { return Queries{qs.state, ss} }

// State says how far a query is.
type State uint8

// The states of a query.
const (
	Waits State = iota
	Done
	Elsewhere // this node cannot answer: the leader must, or the leader has changed
	Failed    // a node whose link works has not answered in time
)

// Options are the options of Queries.Begin.
type Options struct {
	Reads   []Read
	Limit   int         // bytes for each result; when all together have so many, further ones are too large
	Timeout unit.Millis // for one question, in milliseconds
	Wake    func()

	// Absence is set if the caller needs to know whether a node that is down may have jobs; see Missed.
	Absence *absence.Absence
}

// Query is the work for the reads of one command or transaction. Only one goroutine may use it. It never blocks.
type Query struct {
	Options
	queries *Queries
	epoch   uint64
	leads   bool
	peers   nodeset.Set // those that have always answered

	excuses      *absence.Excuses // when the nodes were asked for their shares
	inTransition bool             // see Absence.IsInTransition; at the same time

	poll    *poll       // nil between two
	askAt   unit.Millis // the end of a pause
	since   unit.Millis // when the present question was first asked
	reading *reading

	queues map[string]*queriedQueue // nil until the nodes have named their shares
	found  map[Read]*ReadResult
	size   int // of found
}

// queriedQueue is what a query knows about a queue.
type queriedQueue struct {
	all, others wire.Share // sums, with and without this node
	ownLen      int        // when the command began to run
}

// ReadsAsList reports whether the leader answers a read from its own jobs. gather says that it must call Gathered first, as for a
// write. If not, a read needs a query.
func (qs *Queries) ReadsAsList(name []byte) (list, gather bool) {
	inUse, gathered := qs.listState(name)
	if !inUse && gathered {
		return true, false
	}
	gather = inUse || qs.rules.Book().For(name).Limited()
	return gather, gather
}

// HasWholeList reports whether this node is the leader, and has gathered a list that is in use.
func (qs *Queries) HasWholeList(name []byte) bool {
	inUse, gathered := qs.listState(name)
	return inUse && gathered && qs.leader.Leads()
}

// IsOnlyElsewhere reports whether a queue that a key listing has named has no jobs here, and has not been gathered since.
func (qs *Queries) IsOnlyElsewhere(name []byte) bool {
	_, gathered := qs.listState(name)
	return !gathered && !qs.rules.Book().For(name).Limited() && qs.shards.QueueLen(name) == 0
}

func (qs *Queries) listState(name []byte) (inUse, gathered bool) {
	qs.shards.ByQueue(name).Read(func(s *store.Shard) {
		inUse, gathered = s.Queues.ListState(qs.clock.Now(), qs.peers.View().FirstRound, name)
	})
	return inUse, gathered
}

// AsFollower reports whether this node follows a leader, and asks the nodes itself. If it misses a node, the leader may reach
// that one, so it leaves the query to the leader unless that is silent.
func (qs *Queries) AsFollower() bool {
	v := qs.peers.View()
	nodes := round.Answering(v)
	seesEnough := v.Members().In(nodes) || !nodes.Has(v.Leader)
	return v.Role == model.Follower && seesEnough
}

// Begin begins a query.
func (qs *Queries) Begin(o Options) *Query {
	query := &Query{Options: o, queries: qs, epoch: qs.leader.Epoch(), leads: qs.leader.Leads(), since: qs.clock.Now()}
	query.choosePeers()
	if len(o.Reads) == 0 {
		query.queues = map[string]*queriedQueue{}
	} else {
		query.ask()
	}
	return query
}

// choosePeers begins with all peers that can answer.
func (query *Query) choosePeers() {
	if query.leads {
		query.peers = query.queries.leader.Followers()
	} else {
		query.peers = round.Answering(query.queries.peers.View())
	}
}

// ask sends the next question.
func (query *Query) ask() {
	var question wire.Survey
	if query.reading != nil {
		question = query.reading.question(query.peers.Len() + 1)
	} else {
		if query.Absence != nil {
			query.inTransition = query.Absence.IsInTransition()
			query.choosePeers()
			query.excuses = query.Absence.Excuses()
		}
		for i := range query.Reads {
			question.Queues = append(question.Queues, []byte(query.Reads[i].Queue))
		}
	}
	wait := max(1, query.since+query.Timeout-query.queries.clock.Now())
	query.poll = query.queries.openPoll(question, query.peers, wait, query.Wake)
}

// Advance goes on as far as that is possible now. If the query waits, call it again after Wake, or at Due.
func (query *Query) Advance() State {
	for {
		switch now := query.queries.clock.Now(); {
		case query.epoch != query.queries.leader.Epoch():
			return Elsewhere
		case query.queues != nil && query.reading == nil:
			return Done
		case query.poll != nil && query.poll.Over():
			if !query.poll.collect() {
				return Failed
			}
			if !query.takeAnswers(now) {
				return Elsewhere
			}
		case now-query.since > query.Timeout:
			return Failed
		case query.poll != nil || now < query.askAt:
			return Waits
		default:
			query.ask()
		}
	}
}

// Due returns when to call Advance at the latest.
func (query *Query) Due() unit.Millis {
	if query.poll == nil {
		return query.askAt
	}
	return query.poll.Deadline()
}

// Memory returns the size of the results so far, in bytes.
func (query *Query) Memory() int {
	if query.reading != nil {
		return query.size + query.reading.size
	}
	return query.size
}

// takeAnswers ends a poll. It returns false if the leader must answer.
func (query *Query) takeAnswers(now unit.Millis) bool {
	p := query.poll
	query.poll = nil
	query.peers = nodeset.Set{}
	var all wire.Share
	for _, a := range p.answers {
		if a.from != nodeset.Self {
			query.peers = query.peers.With(a.from)
		}
		for _, share := range a.Shares {
			addShare(&all, share)
		}
	}
	busy := slices.ContainsFunc(p.answers, func(a nodeAnswer) bool { return a.Busy })
	counts := query.queues == nil
	waited := now - query.since
	unsettled := all.Moving && waited < movingWait || hasAddedJobs(all) && query.awaitsNode() && waited < query.Absence.LongestTransition()
	switch {
	case !query.leads && all.List, !query.leads && !query.hasHeardEnough(p):
		return false
	case busy, counts && unsettled:
		query.askAt = now + queryPause
		return true
	case counts:
		query.count(p)
	default:
		query.reading.take(p)
	}
	query.since = now
	query.nextReading()
	return true
}

// awaitsNode reports whether a node is missing from the shares because it is stopping or returning. Without that wait, Missed would
// make an error of it.
func (query *Query) awaitsNode() bool {
	if query.Absence == nil {
		return false
	}
	followsSoon := !round.Answering(query.queries.peers.View()).In(query.peers)
	return query.inTransition || query.Absence.IsInTransition() || followsSoon
}

// hasHeardEnough reports whether a follower can tell from the answers that no queue is a list. Without the leader's answer, each must
// be known somewhere, because only the leader may know a new list.
func (query *Query) hasHeardEnough(p *poll) bool {
	v := query.queries.peers.View()
	if query.peers.Has(v.Leader) {
		return v.Members().In(query.peers)
	}
	for i := range p.question.Queues {
		if !slices.ContainsFunc(p.answers, func(a nodeAnswer) bool { return a.Shares[i].Known }) {
			return false
		}
	}
	return true
}

// addShare adds a share to a sum.
func addShare(sum *wire.Share, s wire.Share) {
	sum.Len += s.Len
	sum.Inherited += s.Inherited
	sum.Digest = sum.Digest ^ s.Digest
	sum.Entered += s.Entered
	sum.Known = sum.Known || s.Known
	sum.List = sum.List || s.List
	sum.Moving = sum.Moving || s.Moving
	if sum.Tail == 0 {
		sum.Tail = s.Tail
	}
}

// count adds up the shares of each queue.
func (query *Query) count(p *poll) {
	query.queues = make(map[string]*queriedQueue, len(query.Reads))
	query.found = map[Read]*ReadResult{}
	leader := query.queries.peers.View().Leader
	for i := range query.Reads {
		q := &queriedQueue{}
		for _, a := range p.answers {
			share := a.Shares[i]
			addShare(&q.all, share)
			if a.from != nodeset.Self {
				addShare(&q.others, share)
			}
			if a.from == leader && share.Tail != 0 { // it knows best which way the queue was last used as a list
				q.all.Tail = share.Tail
			}
		}
		query.queues[query.Reads[i].Queue] = q
	}
}

// nextReading keeps the result of the present read if that is done, and finds the next one that needs pages.
func (query *Query) nextReading() {
	for r := query.reading; r == nil || r.done(); r = query.reading {
		if r != nil {
			query.found[r.Read] = r.found
			query.size += r.size
			query.reading = nil
		}
		if len(query.Reads) == 0 {
			return
		}
		read := query.Reads[0]
		query.Reads = query.Reads[1:]
		if read.Kind != ReadLength && query.found[read] == nil {
			query.reading = beginReading(read, query.queues[read.Queue].all, query.Limit)
			query.reading.found.TooLarge = query.reading.found.TooLarge || query.size > query.Limit
		}
	}
}

// The methods below are for a query that is done. Those of Queries may run in a TxLock.

// BeginCommand must be called before the command runs. Len counts what a transaction then changes at this node.
func (query *Query) BeginCommand() {
	for name, q := range query.queues {
		q.ownLen = query.queries.shards.QueueLen([]byte(name))
	}
}

// Covers reports whether a read of a queue must use the query. The leader reads a list itself if no other node had jobs of it,
// because the query does not show later writes. A mark cannot tell of those: it lapses whenever a follower comes or goes.
func (qs *Queries) Covers(query *Query, name []byte) bool {
	if !qs.isSpread(query, name) {
		return false
	}
	q := query.queues[string(name)]
	mayMove := q.all.Len > 0 && !q.all.List
	return !query.leads || q.others.Len+q.all.Inherited > 0 || mayMove
}

// isSpread reports whether the query has asked about a queue, and no write has made a list of that meanwhile.
func (qs *Queries) isSpread(query *Query, name []byte) bool {
	if query == nil || query.queues[string(name)] == nil {
		return false
	}
	inUse, gathered := qs.listState(name)
	stillSpread := !inUse && !gathered
	return !query.leads || stillSpread
}

// Len returns the length of a queue that the query covers.
func (qs *Queries) Len(query *Query, name []byte) int {
	q := query.queues[string(name)]
	return max(0, int(q.all.Len+q.all.Inherited)+qs.shards.QueueLen(name)-q.ownLen)
}

// Missed returns the nodes that have not answered, if the queue has jobs of ADDJOB, and their excuses. A name that no other node knows
// counts as an empty list, because lists must stay usable while a node is down.
func (qs *Queries) Missed(query *Query, name []byte) (nodeset.Set, *absence.Excuses) {
	if !qs.isSpread(query, name) || !hasAddedJobs(query.queues[string(name)].all) {
		return nodeset.Set{}, nil
	}
	return qs.peers.View().Members().Minus(query.peers).Without(nodeset.Self), query.excuses
}

// hasAddedJobs reports whether a queue exists, and has never been a list.
func hasAddedJobs(all wire.Share) bool { return all.Known && !all.List && all.Tail == 0 }

// Found returns the result of one of its reads.
func (query *Query) Found(read Read) *ReadResult { return query.found[read] }

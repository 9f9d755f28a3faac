package survey

import (
	"slices"

	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/rulebook"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A read never moves jobs. If the leader has not gathered a queue, a survey asks all nodes what they have of it, and adds that
// up. reads.go merges their jobs.

// Times in milliseconds.
const (
	surveyPause = 10   // before a question is asked again, because jobs were moving or a link was busy
	movingWait  = 2000 // after this time, a survey counts although jobs are moving
)

// Leader is what surveys need from package leader, which documents the methods.
type Leader interface {
	Leads() bool
	Epoch() uint64
	Followers() nodeset.Set
}

// Recovery is the same for package recovery.
type Recovery interface{ MayFindJobs() bool }

// Surveys begins the surveys of a node, and answers those of its peers.
type Surveys struct {
	*state
	shards *shards.Shards
}

// state is what Surveys shares with the results of Through.
type state struct {
	clock    clock.Clock
	peers    *peers.Peers
	rules    *rulebook.Rules
	leader   Leader
	recovery Recovery

	polls polls
}

// New returns the Surveys of a node.
func New(c clock.Clock, p *peers.Peers, ss *shards.Shards, rules *rulebook.Rules, l Leader, rc Recovery) Surveys {
	return Surveys{&state{clock: c, peers: p, rules: rules, leader: l, recovery: rc}, ss}
}

// Through returns the Surveys for the shards of a Hold or a Replacement.
func (sy *Surveys) Through(ss *shards.Shards) Surveys { return Surveys{sy.state, ss} }

// State says how far a survey is.
type State uint8

// The states of a survey.
const (
	Waits State = iota
	Done
	Elsewhere // this node cannot answer: the leader must, or the leader has changed
	Failed    // a node whose link works has not answered in time
)

// Options are the options of Surveys.Begin.
type Options struct {
	Reads    []Read
	Limit    int   // bytes for each result; when all together have so many, further ones are too large
	Patience int64 // for one question, in milliseconds
	Wake     func()
}

// Survey is the work for the reads of one command or transaction. Only one goroutine may use it. It never blocks.
type Survey struct {
	Options
	surveys *Surveys
	epoch   uint64
	leads   bool
	peers   nodeset.Set // those that have always answered

	poll    *poll // nil between two
	askAt   int64 // the end of a pause
	since   int64 // when the present question was first asked
	reading *reading

	queues map[string]*surveyedQueue // nil until the nodes have named their shares
	found  map[Read]*ReadResult
	size   int // of found
}

// surveyedQueue is what a survey knows about a queue.
type surveyedQueue struct {
	all, others wire.Share // sums, with and without this node
	ownLen      int        // when the command began to run
}

// ReadsAsList reports whether the leader answers a read from its own jobs. gather says that it must call Gathered first, as for a
// write. If not, a read needs a survey.
func (sy *Surveys) ReadsAsList(name []byte) (list, gather bool) {
	inUse, gathered := sy.listState(name)
	if !inUse && gathered {
		return true, false
	}
	gather = inUse || sy.rules.Book().For(name).Limited()
	return gather, gather
}

// IsOnlyElsewhere reports whether a queue that a census has named has no jobs here, and has not been gathered since.
func (sy *Surveys) IsOnlyElsewhere(name []byte) bool {
	_, gathered := sy.listState(name)
	return !gathered && !sy.rules.Book().For(name).Limited() && sy.shards.QueueLen(name) == 0
}

func (sy *Surveys) listState(name []byte) (inUse, gathered bool) {
	sy.shards.ByQueue(name).Read(func(s *store.Shard) { inUse, gathered = s.ListState(sy.clock.Now(), sy.peers.View().FirstRound, name) })
	return inUse, gathered
}

// AsFollower reports whether this node follows a leader, and asks the nodes itself. If it misses a node, the leader may reach
// that one, so it leaves the survey to the leader unless that is silent.
func (sy *Surveys) AsFollower() bool {
	v := sy.peers.View()
	nodes := peers.Working(v)
	seesEnough := v.Known.In(nodes) || !nodes.Has(v.Leader)
	return v.Role == store.Follower && seesEnough
}

// Begin begins a survey.
func (sy *Surveys) Begin(o Options) *Survey {
	v := sy.peers.View()
	sv := &Survey{Options: o, surveys: sy, epoch: sy.leader.Epoch(), leads: sy.leader.Leads(), peers: peers.Working(v), since: sy.clock.Now()}
	if sv.leads {
		sv.peers = sy.leader.Followers()
	}
	if len(o.Reads) == 0 {
		sv.queues = map[string]*surveyedQueue{}
	} else {
		sv.ask()
	}
	return sv
}

// ask sends the next question.
func (sv *Survey) ask() {
	var question wire.Survey
	if sv.reading != nil {
		question = sv.reading.question(sv.peers.Len() + 1)
	} else {
		for i := range sv.Reads {
			question.Queues = append(question.Queues, []byte(sv.Reads[i].Queue))
		}
	}
	sv.poll = sv.surveys.openPoll(question, sv.peers, sv.Wake)
}

// Advance goes on as far as that is possible now. If the survey waits, call it again after Wake, or at Due.
func (sv *Survey) Advance() State {
	for {
		switch now := sv.surveys.clock.Now(); {
		case sv.epoch != sv.surveys.leader.Epoch():
			return Elsewhere
		case sv.queues != nil && sv.reading == nil:
			return Done
		case sv.poll != nil && sv.surveys.pollIsOver(sv.poll):
			if !sv.takeAnswers(now) {
				return Elsewhere
			}
		case now-sv.since > sv.Patience:
			return Failed
		case sv.poll != nil || now < sv.askAt:
			return Waits
		default:
			sv.ask()
		}
	}
}

// Due returns when to call Advance at the latest.
func (sv *Survey) Due() int64 {
	if sv.poll == nil {
		return sv.askAt
	}
	return sv.surveys.clock.Now() + pollRecheck
}

// Memory returns the size of the results so far, in bytes.
func (sv *Survey) Memory() int {
	if sv.reading != nil {
		return sv.size + sv.reading.size
	}
	return sv.size
}

// takeAnswers ends a poll. It returns false if the leader must answer.
func (sv *Survey) takeAnswers(now int64) bool {
	p := sv.poll
	sv.poll, sv.peers = nil, nodeset.Set{}
	var all wire.Share
	for _, a := range p.answers {
		if a.from != nodeset.Self {
			sv.peers = sv.peers.With(a.from)
		}
		for _, share := range a.Shares {
			addShare(&all, share)
		}
	}
	busy := slices.ContainsFunc(p.answers, func(a nodeAnswer) bool { return a.Busy })
	counts := sv.queues == nil
	switch {
	case !sv.leads && all.List, !sv.leads && !sv.hasHeardEnough(p):
		return false
	case busy, counts && all.Moving && now-sv.since < movingWait:
		sv.askAt = now + surveyPause
		return true
	case counts:
		sv.count(p)
	default:
		sv.reading.take(p)
	}
	sv.since = now
	sv.nextReading()
	return true
}

// hasHeardEnough reports whether a follower can tell from the answers that no queue is a list. Without the leader's answer, each must
// be known somewhere, because only the leader may know a new list.
func (sv *Survey) hasHeardEnough(p *poll) bool {
	v := sv.surveys.peers.View()
	if sv.peers.Has(v.Leader) {
		return v.Known.In(sv.peers)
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
	sum.Len, sum.Inherited = sum.Len+s.Len, sum.Inherited+s.Inherited
	sum.Digest, sum.Entered = sum.Digest^s.Digest, sum.Entered+s.Entered
	sum.List, sum.Moving = sum.List || s.List, sum.Moving || s.Moving
	if sum.Tail == 0 {
		sum.Tail = s.Tail
	}
}

// count adds up the shares of each queue.
func (sv *Survey) count(p *poll) {
	sv.queues, sv.found = make(map[string]*surveyedQueue, len(sv.Reads)), map[Read]*ReadResult{}
	leader := sv.surveys.peers.View().Leader
	for i := range sv.Reads {
		q := &surveyedQueue{}
		for _, a := range p.answers {
			share := a.Shares[i]
			if addShare(&q.all, share); a.from != nodeset.Self {
				addShare(&q.others, share)
			}
			if a.from == leader && share.Tail != 0 { // it knows best which way the queue was last used as a list
				q.all.Tail = share.Tail
			}
		}
		sv.queues[sv.Reads[i].Queue] = q
	}
}

// nextReading keeps the result of the present read if that is done, and finds the next one that needs pages.
func (sv *Survey) nextReading() {
	for r := sv.reading; r == nil || r.done(); r = sv.reading {
		if r != nil {
			sv.found[r.Read], sv.size, sv.reading = r.found, sv.size+r.size, nil
		}
		if len(sv.Reads) == 0 {
			return
		}
		read := sv.Reads[0]
		if sv.Reads = sv.Reads[1:]; read.Kind != ReadLength && sv.found[read] == nil {
			sv.reading = beginReading(read, sv.queues[read.Queue].all, sv.Limit)
			sv.reading.found.TooLarge = sv.reading.found.TooLarge || sv.size > sv.Limit
		}
	}
}

// The methods below are for a survey that is done. Those of Surveys may run in a Hold.

// BeginCommand must be called before the command runs. Len counts what a transaction then changes at this node.
func (sv *Survey) BeginCommand() {
	for name, q := range sv.queues {
		q.ownLen = sv.surveys.shards.QueueLen([]byte(name))
	}
}

// Covers reports whether a read of a queue must use the survey. The leader reads a list itself if no other node had jobs of it,
// because the survey does not show later writes. A mark cannot tell of those: it lapses whenever a follower comes or goes.
func (sy *Surveys) Covers(sv *Survey, name []byte) bool {
	if !sy.isSpread(sv, name) {
		return false
	}
	q := sv.queues[string(name)]
	mayMove := q.all.Len > 0 && !q.all.List
	return !sv.leads || q.others.Len+q.all.Inherited > 0 || mayMove
}

// isSpread reports whether the survey has asked about a queue, and no write has made a list of that meanwhile.
func (sy *Surveys) isSpread(sv *Survey, name []byte) bool {
	if sv == nil || sv.queues[string(name)] == nil {
		return false
	}
	inUse, gathered := sy.listState(name)
	stillSpread := !inUse && !gathered
	return !sv.leads || stillSpread
}

// Len returns the length of a queue that the survey covers.
func (sy *Surveys) Len(sv *Survey, name []byte) int {
	q := sv.queues[string(name)]
	return max(0, int(q.all.Len+q.all.Inherited)+sy.shards.QueueLen(name)-q.ownLen)
}

// Found returns the result of one of its reads.
func (sv *Survey) Found(read Read) *ReadResult { return sv.found[read] }

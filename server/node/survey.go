package node

import (
	"math"
	"slices"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// A read never moves jobs. If the leader has not gathered a queue, a survey asks all nodes what they have of it, and adds that
// up. survey_reads.go merges their jobs.

// Times in milliseconds.
const (
	surveyPause = 10   // before a question is asked again, because jobs were moving or a link was busy
	movingWait  = 2000 // after this time, a survey counts although jobs are moving
)

// SurveyState says how far a survey is.
type SurveyState uint8

// The states of a survey.
const (
	SurveyWaits SurveyState = iota
	SurveyDone
	SurveyMisplaced // this node cannot answer: the leader must, or the leader has changed
	SurveyFailed    // a node whose link works has not answered in time
)

// SurveyOptions are the options of Node.Survey.
type SurveyOptions struct {
	Reads    []Read
	Limit    int   // bytes for each result; when all together have so many, further ones are too large
	Patience int64 // for one question, in milliseconds
	Wake     func()
}

// Survey is the work for the reads of one command or transaction. Only one goroutine may use it. It never blocks.
type Survey struct {
	SurveyOptions
	n     *Node
	epoch uint64
	leads bool
	peers store.Set // those that have always answered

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
func (n *Node) ReadsAsList(name []byte) (list, gather bool) {
	inUse, gathered := n.listState(name)
	if !inUse && gathered {
		return true, false
	}
	gather = inUse || n.Rules().For(name).Limited() || n.hasPeerWithoutSurveys()
	return gather, gather
}

// IsOnlyElsewhere reports whether a queue that a census has named has no jobs here, and has not been gathered since.
func (n *Node) IsOnlyElsewhere(name []byte) bool {
	_, gathered := n.listState(name)
	return !gathered && !n.Rules().For(name).Limited() && n.QueueLen(name) == 0
}

func (n *Node) listState(name []byte) (inUse, gathered bool) {
	sh := n.byQueue(name)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.store.ListState(n.clock.Now(), n.peers.view.Load().FirstRound, name)
}

// hasPeerWithoutSurveys reports whether a node of version 0.3 is linked. It shows its jobs only by handing them over.
func (n *Node) hasPeerWithoutSurveys() bool {
	peers := working(n.peers.view.Load())
	return !peers.In(n.knowing(peers, wire.KindSurvey))
}

// SurveysAsFollower reports whether this node follows a leader, and asks the nodes itself. If it misses a node, the leader may reach
// that one, so it leaves the survey to the leader unless that is silent.
func (n *Node) SurveysAsFollower() bool {
	v := n.peers.view.Load()
	peers := working(v)
	seesEnough := v.Known.In(peers) || !peers.Has(v.Leader)
	return v.Role == store.Follower && seesEnough && !n.hasPeerWithoutSurveys()
}

// Survey begins a survey.
func (n *Node) Survey(o SurveyOptions) *Survey {
	p := &n.peers
	v := p.view.Load()
	sv := &Survey{SurveyOptions: o, n: n, epoch: n.Epoch(), leads: n.Leads(), peers: working(v), since: n.clock.Now()}
	if sv.leads {
		p.mu.Lock()
		sv.peers = n.lead.gather.answering
		p.mu.Unlock()
	}
	sv.peers = n.knowing(sv.peers, wire.KindSurvey)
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
	sv.poll = sv.n.openPoll(question, sv.peers, sv.Wake)
}

// Advance goes on as far as that is possible now. If the survey waits, call it again after Wake, or at Due.
func (sv *Survey) Advance() SurveyState {
	for {
		switch now := sv.n.clock.Now(); {
		case sv.epoch != sv.n.Epoch():
			return SurveyMisplaced
		case sv.queues != nil && sv.reading == nil:
			return SurveyDone
		case sv.poll != nil && sv.n.pollIsOver(sv.poll):
			if !sv.takeAnswers(now) {
				return SurveyMisplaced
			}
		case now-sv.since > sv.Patience:
			return SurveyFailed
		case sv.poll != nil || now < sv.askAt:
			return SurveyWaits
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
	return sv.n.clock.Now() + pollRecheck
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
	sv.poll, sv.peers = nil, store.Set{}
	var all wire.Share
	for _, a := range p.answers {
		if a.from != store.Self {
			sv.peers = sv.peers.With(a.from)
		}
		for _, share := range a.Shares {
			addShare(&all, share)
		}
	}
	busy := slices.ContainsFunc(p.answers, func(a nodeAnswer) bool { return a.Busy })
	counts := sv.queues == nil
	switch {
	case !sv.leads && (all.List || !sv.hasHeardEnough(p)):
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
	v := sv.n.peers.view.Load()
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
	leader := sv.n.peers.view.Load().Leader
	for i := range sv.Reads {
		q := &surveyedQueue{}
		for _, a := range p.answers {
			share := a.Shares[i]
			if addShare(&q.all, share); a.from != store.Self {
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

// The methods below are for a survey that is done. n is the node through which the command runs, so it may be that of a Hold.

// BeginCommand must be called before the command runs. Len counts what a transaction then changes at this node.
func (sv *Survey) BeginCommand() {
	for name, q := range sv.queues {
		q.ownLen = sv.n.QueueLen([]byte(name))
	}
}

// Covers reports whether the survey has the answers for a queue. It has not if a write has made a list of that meanwhile.
func (sv *Survey) Covers(n *Node, name []byte) bool {
	if sv == nil || sv.queues[string(name)] == nil {
		return false
	}
	inUse, gathered := n.listState(name)
	return !sv.leads || !inUse && !gathered
}

// Len returns the length of a queue that the survey covers.
func (sv *Survey) Len(n *Node, name []byte) int {
	q := sv.queues[string(name)]
	return max(0, int(q.all.Len+q.all.Inherited)+n.QueueLen(name)-q.ownLen)
}

// Found returns the result of one of its reads.
func (sv *Survey) Found(read Read) *ReadResult { return sv.found[read] }

// surveyedVersion is set in the Change of a Version whose Digest is that of all nodes.
const surveyedVersion = 1 << 63

// NeedsSurvey reports whether a version can only be compared with the result of a survey.
func (v Version) NeedsSurvey() bool { return v.Change&surveyedVersion != 0 }

// Version is Node.Version for any queue. sv may be nil.
func (sv *Survey) Version(n *Node, name []byte) Version {
	v := n.Version(name)
	if !sv.Covers(n, name) {
		return v
	}
	if sv.queues[string(name)].others.Len > 0 {
		v.Change = math.MaxUint64 // a write would gather them, which is no change; the digest alone decides
	}
	v.Change, v.Digest = v.Change|surveyedVersion, sv.digest(n, name)
	return v
}

// digest stands for the jobs of a queue wherever they are, and for those that came and went. The high half has the change count that
// a new leader takes over.
func (sv *Survey) digest(n *Node, name []byte) uint64 {
	sum := sv.queues[string(name)].others
	own := n.shareOf(name)
	addShare(&sum, own)
	const odd = 0x9e3779b1
	ofJobs := uint32(sum.Digest) ^ sum.Entered*odd ^ uint32(n.ExpiresAt(name))
	return (n.Version(name).Digest^own.Digest)&^math.MaxUint32 | uint64(ofJobs)
}

// ChangedSince is Node.ChangedSince for the result of Version. sv may be nil.
func (sv *Survey) ChangedSince(n *Node, name []byte, v Version) bool {
	if !v.NeedsSurvey() {
		return n.ChangedSince(name, v) || sv.Covers(n, name) && sv.queues[string(name)].others.Len > 0
	}
	if sv == nil || sv.queues[string(name)] == nil {
		return true
	}
	digest := sv.digest(n, name)
	if n.Version(name).Source != v.Source {
		return digest != v.Digest
	}
	v.Change &^= surveyedVersion
	return uint32(digest) != uint32(v.Digest) || n.ChangedSince(name, v)
}

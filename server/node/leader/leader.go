package leader

import (
	"sync"
	"sync/atomic"

	"github.com/disqo/disqo/cluster/election"
	"github.com/disqo/disqo/replication/forward"
	"github.com/disqo/disqo/server/node/admission"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/round"
	"github.com/disqo/disqo/server/node/rulebook"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Node is what the package needs from the rest of the node.
type Node interface {
	// UpdateView calls Refresh if the node can have peers.
	UpdateView()
	// KnowsClusterTime reports whether the node has compared its clock with a peer's.
	KnowsClusterTime() bool
}

// Recovery is what the leader needs from package recovery, which documents the methods.
type Recovery interface {
	Relink()
	CatchUp()
	ServeNodes()
	MayFindJobs() bool
}

// Options are the options of New. All are required.
type Options struct {
	Clock       clock.Clock
	Alarm       *clock.Alarm
	Peers       *peers.Peers
	Rounds      *round.Table
	Shards      *shards.Shards
	Gate        admission.Gate
	Rules       *rulebook.Rules
	Recovery    Recovery
	OnChange    func()                              // see node.Options.OnLeader
	OnForwarded func(*forward.Stream) (wake func()) // see node.Options.OnForwarded
}

// Leader knows which node leads, and does the work of the leader or of a follower. All methods are safe for concurrent use. Those that
// change jobs must not be called in a TxLock.
type Leader struct {
	node     Node
	clock    clock.Clock
	alarm    *clock.Alarm
	peers    *peers.Peers
	rounds   *round.Table
	shards   *shards.Shards
	gate     admission.Gate
	rules    *rulebook.Rules
	recovery Recovery
	streams  *forward.Mux
	onChange func()

	stageJobs  int         // how many jobs of each node the first stage of a pass covers
	hasBacklog atomic.Bool // the node holds more jobs than that

	leader    atomic.Pointer[string] // its id; nil: there is none
	epoch     atomic.Uint64          // changes with the leader
	since     atomic.Int64           // when its term began, by its clock
	vacantAt  atomic.Int64           // since when no leader serves this node, ms; 0: one does
	rulesBy   atomic.Int64           // until when ADDJOB and GETJOB wait for the settings of queues, ms; 0: it does not
	running   atomic.Int64           // commands between Enter and Leave
	checkedAt atomic.Int64           // when elect last ran, ms
	due       atomic.Int64           // when Work is due, or clock.Never
	thawed    atomic.Bool            // a shard has stood still
	sick      atomic.Bool
	resigns   atomic.Bool
	unsettled atomic.Bool // the node has led, and no later leader has its elements yet
	fetched   atomic.Bool // a GETJOB was forwarded
	standsIn  atomic.Bool

	mu           sync.Mutex
	members      []*member // in the order of their numbers
	byID         map[nodeset.ID]*member
	candidates   []election.Node // the memory of election.Facts.Peers
	election     *election.Election
	stalls       election.Stalls
	shortage     shortage
	standInUntil unit.Millis // see StandsIn
	followed     nodeset.ID  // the last leader of this node, until it is known to lead no more
	boundUntil   unit.Millis // until then, a leader that was removed may still count on this node's backing; ms
	term         term
	serving      bool         // the lists were gathered in this term, apart from gatherer.deferred
	target       nodeset.Node // of streams
	joinBy       unit.Millis  // when joinWait ends; 0: it has not begun
	gather       gatherer
	mustGather   bool // the node cannot be standalone: it has peers, or has not gathered since it had
	voting

	// These have locks of their own, under which no other is taken.
	answers answers
	returns returns
}

// New returns the Leader of a node without peers, and publishes the first view.
func New(n Node, o Options) *Leader {
	now := o.Clock.Now()
	l := &Leader{
		node: n, clock: o.Clock, alarm: o.Alarm, peers: o.Peers, shards: o.Shards, gate: o.Gate, rules: o.Rules, recovery: o.Recovery,
		rounds: o.Rounds, onChange: o.OnChange, election: election.New(now, o.Peers.Bus.Joins),
		stageJobs: defaultStageJobs,
	}
	l.streams = l.newStreams(o.OnForwarded)
	l.due.Store(clock.Never)
	l.rulesBy.Store(int64(now + joinWait))
	l.checkedAt.Store(int64(now))
	d := &peers.Draft{View: &model.View{TookOverAt: now}}
	l.elect(now, d.View, d)
	l.noteLeader(now, d.View)
	l.peers.Publish(now, d)
	return l
}

// Refresh makes a new view from the state of the links, and from what the peers have said about the leader. No other function publishes
// one, so the role in the view agrees with the state under Leader.mu.
func (l *Leader) Refresh() {
	l.mu.Lock()
	now := l.clock.Now()
	old := l.peers.View()
	l.doubtAfterStall(now, old)
	awaited := l.peers.AwaitsMajority()
	d := l.peers.Observe(now, l.statusOf)
	l.setMembers(d.Members)
	changed := l.elect(now, old, d) || d.View.Minority != old.Minority || l.peers.AwaitsMajority() != awaited
	l.peers.Publish(now, d)
	l.checkedAt.Store(int64(now))
	l.sendStatus(now, d)
	l.peers.NoteStatusSent(d.View)
	l.mu.Unlock()
	if changed {
		l.workSoon()
		l.onChange()
	}
}

// Upkeep is the upkeep of the leader and of its followers.
func (l *Leader) Upkeep() {
	l.streams.Resume()
	l.hasBacklog.Store(wire.SizeInJobs(l.shards.Jobs(), l.shards.Used()) > l.stageJobs)
	l.measureQueues(l.clock.Now())
	l.renewMarks()
	l.Work()
}

// Due returns when Work must run next, in milliseconds.
func (l *Leader) Due() unit.Millis { return unit.Millis(l.due.Load()) }

// NoteStall says that the node or its disk has stood still for so many milliseconds. A node that often does leaves the lead to another.
func (l *Leader) NoteStall(ms unit.Millis) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stalls.Note(l.clock.Now(), ms)
}

// NoteThaw says that the node was silent for so long that the peers may have replaced it. It takes no lock.
func (l *Leader) NoteThaw() { l.thawed.Store(true) }

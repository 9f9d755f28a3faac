package node

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/server/node/absence"
	"github.com/disqo/disqo/server/node/admission"
	"github.com/disqo/disqo/server/node/ask"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/clustertime"
	"github.com/disqo/disqo/server/node/consumers"
	"github.com/disqo/disqo/server/node/departure"
	"github.com/disqo/disqo/server/node/intake"
	"github.com/disqo/disqo/server/node/leader"
	"github.com/disqo/disqo/server/node/lookup"
	"github.com/disqo/disqo/server/node/ownercall"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/persistence"
	"github.com/disqo/disqo/server/node/publish"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/queuequery"
	"github.com/disqo/disqo/server/node/recovery"
	"github.com/disqo/disqo/server/node/round"
	"github.com/disqo/disqo/server/node/rulebook"
	"github.com/disqo/disqo/server/node/schedule"
	"github.com/disqo/disqo/server/node/search"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/server/node/stats"
	"github.com/disqo/disqo/store/unit"
)

// Node is a running broker without client connections. All methods are safe for concurrent use, and the fields never change.
//
// The parts that are named here follow a TxLock or a Replacement; see txlock.go.
type Node struct {
	*shared
	Shards     *shards.Shards
	Admission  admission.Gate
	Queues     queueing.Queues
	OwnerCalls ownercall.Calls
	Rules      rulebook.Rules
	Queries    queuequery.Queries
	Lookups    lookup.Lookups
}

// shared is what a Node has in common with those of its TxLocks and Replacements.
type shared struct {
	Clock     clock.Clock
	Waits     *clock.Waits
	Time      *clustertime.Time
	Self      *peers.Self
	Peers     *peers.Peers
	Rounds    *round.Table
	AOF       *persistence.AOF
	Recovery  *recovery.Recovery
	Departure *departure.Departure
	Absence   *absence.Absence
	Consumers *consumers.Consumers
	Leader    *leader.Leader
	Searcher  *search.Searcher
	Asker     *ask.Asker
	Publisher *publish.Publisher
	Stats     *stats.Cluster
	Scheduler *schedule.Scheduler // for reading; SetSchedule and DropSchedule make changes
	intake    *intake.Intake

	options  Options
	timers   timers
	expiries expiries
	resetMu  sync.RWMutex // held for writing during Reset

	invalid      atomic.Int64 // messages that no node can have sent
	unknownKinds atomic.Int64 // messages of kinds that this version does not know

	schedulesSuspended atomic.Bool
	minoritySince      atomic.Int64 // since when schedules wait for a majority, ms; 0: they do not
}

// New makes a node without jobs. Call AOF.Open next if the node has an AOF, then Start.
func New(o Options) (*Node, error) {
	if err := o.fill(); err != nil {
		return nil, err
	}
	n := &Node{shared: &shared{options: o, Clock: o.Clock, Waits: clock.NewWaits(o.Clock, o.Await)}}
	n.timers.init()
	h := hooks{n}
	c := n.Clock
	alarm := n.timers.alarm
	p := peers.New(h, peers.Options{ID: o.ID, Rand: o.Rand, Clock: c, Alarm: alarm, Bus: o.Bus, Receive: n.receive})
	ss := shards.New(h, c, n.Waits, alarm, p, o.Shards)
	ss.SetMaxQueues(o.MaxQueues)
	ss.SetMaxMemory(o.MaxMemory)
	ss.SetNoEviction(o.NoEviction)
	n.Self = &p.Self
	n.Peers = p
	n.Shards = ss

	n.Rounds = round.NewTable(c, n.Waits, alarm, p.Self.StartID)
	n.Time = clustertime.New(c, p, ss)
	n.Stats = stats.New(statsNode{n})
	n.AOF = persistence.New(h, c, p, ss, o.Manual, o.OnFail)
	n.Rules = rulebook.New(h, p, ss, o.OnBadRules)
	n.Admission = admission.NewGate(p, ss, func() int { return min(int(n.Queues.ReachableSync()), n.Queues.DefaultCopies()) })
	n.Queues = queueing.New(c, p, ss, n.Admission, &n.Rules, n.Stats)
	n.Queues.SetDefaults(defaultRepl, defaultSync)
	n.Absence = absence.New(h, c, n.Waits, p, n.Rounds, ss)
	n.OwnerCalls = ownercall.New(c, n.Time.Now, n.Waits, p, n.Rounds, ss, n.Absence, o.ErrorText)
	n.Consumers = consumers.New(c, p, ss, &n.OwnerCalls)
	n.Lookups = lookup.New(c, n.Waits, p, n.Rounds, ss, &n.OwnerCalls, o.Watched)
	n.Searcher = search.New(c, ss)
	n.Asker = ask.New(n.Rounds, n.Waits, p, o.OnQuestion)
	n.Publisher = publish.New(n.Waits, p, n.Rounds)
	n.Recovery = recovery.New(c, p, ss, n.Stats)
	n.Departure = departure.New(h, c, p, n.Rounds, ss, n.Recovery)
	n.Leader = leader.New(h, leader.Options{
		Clock: c, Alarm: alarm, Peers: p, Rounds: n.Rounds, Shards: ss, Gate: n.Admission, Rules: &n.Rules, Recovery: n.Recovery,
		OnChange: o.OnLeader, OnForwarded: o.OnForwarded,
	})
	n.intake = intake.New(p, ss, n.Admission, &n.Rules, n.Leader)
	n.Queries = queuequery.New(c, p, n.Rounds, ss, &n.Rules, n.Leader, n.Recovery)
	n.Scheduler = schedule.New(scheduleNode{Node: n}, schedule.Options{
		Job: o.ScheduledJob, OnError: o.OnScheduleError, Log: p.Bus.Log, Clustered: o.Bus != nil,
	})
	return n, nil
}

// Start starts the timers of jobs. It does nothing if the node is Manual.
func (n *Node) Start() {
	if !n.options.Manual {
		n.timers.start(n)
	}
}

// Close stops the timers and the links to peers, and closes the AOF. It may be called again. Jobs can still be read
// afterwards. An error means that the last changes may not be on disk.
func (n *Node) Close() error {
	if n.Peers.Links != nil {
		n.Peers.Links.Close()
	}
	n.timers.stop()
	n.reportExpired(nodeStops)
	n.AOF.RecordClock(persistence.LongOpen)
	return n.AOF.Close()
}

// ResumeLinks undoes SuspendLinks, when the node has been silent for some time. If the peers may have taken over its jobs,
// it locates them as after a freeze. That must begin before it announces any job: otherwise a peer could give the
// job up while this node does the same.
func (n *Node) ResumeLinks(silence time.Duration) {
	n.Shards.Thaw(unit.Millis(silence.Milliseconds()))
	n.Peers.ResumeLinks()
}

// SetPeers replaces the list of peers. It waits for the end of a Reset.
func (n *Node) SetPeers(list []peers.Peer) {
	n.resetMu.RLock()
	defer n.resetMu.RUnlock()
	n.Peers.Set(list)
}

// Flush removes all jobs and queues from this node, which stays in its cluster.
func (n *Node) Flush(logged *shards.AOFPos) error {
	defer n.Leader.NoteFlush()
	return n.Queues.Flush(logged)
}

// Reset removes all peers, jobs and queues, and gives the node another id unless id is "".
func (n *Node) Reset(id string, logged *shards.AOFPos) error {
	n.resetMu.Lock()
	defer n.resetMu.Unlock()
	n.Peers.Set(nil)
	if err := n.Queues.Flush(logged); err != nil {
		return err
	}
	n.Peers.Reset(id)
	return nil
}

// UpdateView finds out which peers can be reached, and which node leads.
func (n *Node) UpdateView() {
	if n.Peers.Links != nil {
		n.Leader.Refresh()
		n.Lookups.Renew()
	}
}

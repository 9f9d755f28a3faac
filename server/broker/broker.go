package broker

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/cluster"
	"github.com/disqo/disqo/cluster/network"
	"github.com/disqo/disqo/replication/forward"
	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/broker/audit"
	"github.com/disqo/disqo/server/broker/drift"
	"github.com/disqo/disqo/server/broker/pubsub"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/node/ask"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// Build identifies the program.
type Build struct {
	Version string // N.N.N
	Commit  string
	Dirty   bool
}

// Options configure a broker.
type Options struct {
	Config *config.Set
	Log    *slog.Logger
	Level  *slog.LevelVar // follows loglevel; may be nil
	Build  Build
	LogFS  aof.FS // the file system of the append-only file; nil: the system's
	Clock  clock.Clock

	Network network.Network // nil: the system's

	// Embedded says that the broker runs in the process of another program, whose garbage collector it must not limit.
	Embedded bool

	// OnForwarded is that of node.Options.
	OnForwarded func(*forward.Stream) (wake func())
	// OnQuestion and ErrorText are those of node.Options.
	OnQuestion func(*ask.Question) bool
	ErrorText  func(error) string

	// ScheduledJob returns the job that a schedule adds, from the arguments of its ADDJOB.
	ScheduledJob func(b *Broker, add [][]byte) (*model.Spec, error)
}

// Broker is a running broker without its sockets. All methods are safe for concurrent use.
type Broker struct {
	Config   *config.Set
	Log      *slog.Logger
	Network  network.Network
	Node     *node.Node
	Identity *cluster.Identity
	Cluster  *cluster.Cluster // set by OpenBus
	Drift    *drift.Monitor
	Audit    *audit.Log

	Clients  Clients
	Waiting  Waiting // requests of HTTP clients that wait for a job, for copies or for the AOF
	Accepted Waiting // clients of other nodes, whose commands this node runs as the leader
	Workers  Workers
	Stats    Stats
	Slowlog  Slowlog
	Latency  Latency
	Monitors Monitors
	PubSub   pubsub.Hub

	ACLLog   acl.Log
	Sentinel Sentinel

	ClientMemory ClientMemory
	waited       waitedQueues
	warned       warned
	leader       leaderWatch
	onForwarded  func(*forward.Stream) func()
	onQuestion   func(*ask.Question) bool
	errorText    func(error) string

	Build    Build
	Started  time.Time
	RunID    string
	Port     int // of the first TCP listener; 0: none
	TLSPort  int // for TLS clients; 0: none
	HTTPPort int // 0: none

	clock        clock.Clock
	embedded     bool
	scheduledJob func(*Broker, [][]byte) (*model.Spec, error)
	level        *slog.LevelVar
	membersMu    sync.Mutex // held while the node is told about its peers

	logFS          aof.FS
	loading        atomic.Bool   // the append-only file is being read
	snapshot       atomic.Bool   // a snapshot is being written, though appendonly is no
	failed         chan error    // the append-only file has failed
	logStartFailed chan struct{} // the append-only file could not be switched on
	refusals       refusals
	tasks          sync.WaitGroup
	pausedTo       atomic.Int64 // the end of CLIENT PAUSE, milliseconds of the node's clock
	stopping       atomic.Bool
	sickness       atomic.Pointer[Sickness] // nil while the node can work
	ending         context.Context          // ends when the broker must stop
	endBroker      context.CancelFunc
}

// New returns a broker with an empty node. The caller must call OpenNode, set the ports, and call OpenBus.
func New(o Options) (*Broker, error) {
	cfg := o.Config.Get()
	b := &Broker{
		Config: o.Config, Log: o.Log, level: o.Level, Build: o.Build, logFS: o.LogFS, clock: o.Clock, scheduledJob: o.ScheduledJob,
		embedded: o.Embedded, Started: time.Now(), RunID: newRunID(), failed: make(chan error, 1), logStartFailed: make(chan struct{}, 1),
	}
	b.onForwarded = o.OnForwarded
	b.onQuestion = o.OnQuestion
	b.errorText = o.ErrorText
	b.Network = network.OrSystem(o.Network)
	b.Drift = drift.NewMonitor(o.Config.Get, o.Log)
	b.Audit = audit.New(o.Log)
	b.leader.renew()
	b.ending, b.endBroker = context.WithCancel(context.Background())
	b.Sentinel.b = b
	b.ClientMemory.init(cfg.LeastClientMemory(), cfg.ClientMemory(), b.ending.Done(), b.Log, &b.Stats.Evicted)
	var err error
	if b.Identity, err = cluster.OpenIdentity(cfg.Path(cfg.ClusterConfigFile)); err != nil {
		return nil, err
	}
	return b, nil
}

// Around returns a broker for a node that a simulation runs. It has no files, no cluster and no goroutine, so it serves only
// commands about jobs and lists.
func Around(n *node.Node, cfg *config.Set, log *slog.Logger) *Broker {
	b := &Broker{Config: cfg, Log: log, Audit: audit.New(log), Node: n, Started: time.Now()}
	b.Workers.node = n
	return b
}

// OpenNode creates the node.
func (b *Broker) OpenNode(cfg *config.Config) (err error) {
	b.Node, err = node.New(node.Options{
		ID: b.Identity.ID(), MaxMemory: cfg.MaxMemory, MaxQueues: int64(cfg.MaxQueues),
		NoEviction: cfg.MaxMemoryPolicy == "noeviction", OnFail: b.logFailed, Bus: b.bus(cfg), Clock: b.clock,
		OnEnd: b.JobEnded, Watched: b.JobWatched, OnLeader: b.noteLeader, OnForwarded: b.onForwarded, OnQuestion: b.onQuestion,
		ErrorText:    b.errorText,
		ScheduledJob: func(add [][]byte) (*model.Spec, error) { return b.scheduledJob(b, add) },
		OnScheduleError: func(name string, err error) {
			b.Log.Error("a schedule did not add its job; the run is retried, so fix the reported error", "schedule", name, "error", err)
		},
		OnExpired: b.logExpired,
		OnBadRules: func(name string, err error) {
			b.Log.Error("this node cannot read the settings of some queues, and does not apply them; upgrade this node", "entry", name, "error", err)
		},
	})
	if err != nil {
		return err
	}
	b.Workers.node = b.Node
	b.PubSub.OnChange = b.subscribersChanged
	b.Node.AOF.SetReclaim(cfg.AutoAOFRewritePercentage, cfg.AutoAOFRewriteMinSize)
	b.loading.Store(cfg.AppendOnly || cfg.AOFEnqueueJobsOnce)
	b.Node.Recovery.SetRepair(time.Duration(cfg.ReplaceLostAfter)*time.Second, cfg.ReplaceRate)
	b.Node.Shards.SetPolicy(cfg.JobPolicy())
	b.Node.Queues.SetDefaults(cfg.DefaultReplicate, cfg.DefaultSync)
	b.Node.Departure.SetLeaving(b.Identity.Leaving())
	return nil
}

func (b *Broker) logExpired(e model.Expired) {
	queue := cmp.Or(e.Queue, "(others)")
	switch e.Result {
	case model.KeptAsDead:
		b.Log.Warn("jobs have expired unfinished, and are dead now; KICK puts them back", "queue", queue, "jobs", e.Jobs)
	case model.DeadDeleted:
		b.Log.Warn("dead jobs have reached the end of their time, and are deleted; to save the others, KICK them or run disqo export",
			"queue", queue, "jobs", e.Jobs)
	case model.Lost:
		b.Log.Warn("jobs have expired unfinished, and are lost; to save those that still wait, send QSET queue ONEXPIRE dead "+
			"with the queue's other settings, which QSET replaces; then add workers, or raise the TTL of new jobs",
			"queue", queue, "jobs", e.Jobs)
	}
}

// newRunID returns a random id for this start of the process.
func newRunID() string {
	var id [20]byte
	_, _ = rand.Read(id[:]) // never fails
	return hex.EncodeToString(id[:])
}

// Ticks returns the time since the start in nanoseconds. It is faster than time.Now, but can only measure durations.
func (b *Broker) Ticks() unit.Millis { return unit.Millis(time.Since(b.Started)) }

// Loading reports whether the append-only file is being read. Most commands are refused until that is done.
func (b *Broker) Loading() bool { return b.loading.Load() }

// Loaded tells the broker that loading is complete.
func (b *Broker) Loaded() { b.loading.Store(false) }

// PauseClients stops the execution of commands for some milliseconds (CLIENT PAUSE).
func (b *Broker) PauseClients(ms unit.Millis) { b.pausedTo.Store(int64(b.Node.Clock.Now() + ms)) }

// PausedTo returns when CLIENT PAUSE ends, in milliseconds of the node's clock; 0 if there was none.
func (b *Broker) PausedTo() unit.Millis { return unit.Millis(b.pausedTo.Load()) }

// Paused reports whether clients are paused now.
func (b *Broker) Paused() bool {
	until := unit.Millis(b.pausedTo.Load())
	return until != 0 && b.Node.Clock.Now() < until
}

// Shutdown tells the broker to stop. It may be called more than once.
func (b *Broker) Shutdown() { b.endBroker() }

// Ending returns a context that ends with Shutdown.
func (b *Broker) Ending() context.Context { return b.ending }

// Stopping reports whether the broker has begun to stop. It then accepts no new clients, and executes what it has
// received.
func (b *Broker) Stopping() bool { return b.stopping.Load() }

// BeginStopping makes Stopping true.
func (b *Broker) BeginStopping() { b.stopping.Store(true) }

// WriteTimeout returns how long a client may accept none of the data that it is sent.
func (b *Broker) WriteTimeout() time.Duration {
	return time.Duration(b.Config.Get().ClientWriteTimeout) * time.Second
}

// Sample updates the statistics that are averages or maximum values. It must be called every SampleEvery.
func (b *Broker) Sample(now time.Time, calls int64) {
	b.watchRefusals(now)
	b.ClientMemory.fit(b.freeInMachine())
	b.pruneWaitedQueues(now)
	b.Workers.sweep()
	b.Audit.Tick(now)
	b.Stats.Rate.sample(now, [3]int64{calls, b.Stats.NetInput.Recent(), b.Stats.NetOutput.Recent()})
	if used := b.Node.Shards.Used(); used > b.Stats.PeakMemory.Load() {
		b.Stats.PeakMemory.Store(used)
	}
}

// Go runs a background task, which must end soon after Shutdown.
func (b *Broker) Go(task func()) { b.tasks.Go(task) }

// WaitTasks waits until all background tasks have ended.
func (b *Broker) WaitTasks() { b.tasks.Wait() }

// SaveIdentity writes nodes.conf.
func (b *Broker) SaveIdentity(cfg *config.Config) error {
	if err := b.Identity.Save(b.Port); err != nil {
		return fmt.Errorf("%s: %w", cfg.Path(cfg.ClusterConfigFile), err)
	}
	return nil
}

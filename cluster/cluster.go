package cluster

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/disqo/disqo/aof/waitlock"
	"github.com/disqo/disqo/cluster/admission"
	"github.com/disqo/disqo/cluster/network"
	"github.com/disqo/disqo/cluster/tlsgate"
)

// Cluster is this node's view of the cluster. Safe for concurrent use.
type Cluster struct {
	o     Options
	log   *slog.Logger
	lines *admission.Lines
	bus   *bus

	linkServer *tlsgate.Server // for inbound links; not that of the clients, so that no link waits behind them

	started time.Time

	keyring *memberlist.Keyring         // keys of gossip; nil without a secret
	creds   atomic.Pointer[credentials] // made of the secrets
	refused atomic.Int64                // attempts to connect without the secret or the cluster's name

	encryptedMu sync.Mutex                  // taken last, after all other locks
	encrypted   map[*encryptedLink]struct{} // open links that are encrypted

	ctx         context.Context // ends with Close
	cancel      context.CancelFunc
	wg          sync.WaitGroup
	maintainNow chan struct{} // wakes maintain
	joinNow     chan struct{} // wakes joinLoop
	saveNow     chan struct{} // wakes saveLoop
	inbox       chan message

	savedAddress netip.AddrPort      // this node's bus in nodes.conf at the start; may be invalid
	twinHints    chan netip.AddrPort // see TwinHints

	replies atomic.Int32 // replies to MEET being sent
	notices atomic.Int32 // nodes to which notices are being sent
	removed atomic.Bool  // see Removed; changed under mu

	// Locks are taken in this order: restartMu, saveMu, announceMu, memberlist's own lock, mu. Nothing blocks while mu is
	// held.
	restartMu  waitlock.Mutex // held while gossip is replaced
	saveMu     sync.Mutex     // keeps an older state from overwriting a newer one
	announceMu waitlock.Mutex
	gossip     atomic.Pointer[gossip]

	mu          sync.Mutex
	closed      bool
	id          string
	epoch       int64
	metEpoch    int64      // see meta
	ip          netip.Addr // this node's address; invalid while unknown
	fixed       bool       // ip comes from the configuration
	leaving     bool
	formerIDs   []string // ids of this node before each RESET HARD
	isolated    bool     // after RESET, until a MEET: this node ignores gossip
	joinStopped bool     // after RESET: do not join the configured nodes any more
	peers       peerTable
	handshakes  map[string]*handshake // by their temporary ids
	lastJoin    time.Time             // when the last node joined
	joinCount   int                   // nodes that joined, each within joinSyncTime of the one before
	absent      map[string]bool       // failed members of other nodes that this node has never known
	refreshed   time.Time             // see refreshPause
	overdueFor  int                   // see overdueChecks
	invited     bool                  // this node is following an invitation

	joined     bool                    // see joined.go
	rejectedBy map[netip.AddrPort]bool // see noteContact
}

const inboxMax = 256 // messages that wait for maintain

// New opens the sockets of the bus. It sends nothing before Start. The caller must call Close, even if Start is never
// called.
func New(o Options) (*Cluster, error) {
	o.Network = network.OrSystem(o.Network)
	c := &Cluster{
		o: o, log: o.Log, lines: admission.NewLines(o.Log), id: o.Identity.ID(), leaving: o.Identity.Leaving(), epoch: time.Now().UnixMilli(),
		maintainNow: make(chan struct{}, 1), joinNow: make(chan struct{}, 1), saveNow: o.Identity.unsaved, inbox: make(chan message, inboxMax),
		peers: peerTable{}, handshakes: map[string]*handshake{}, encrypted: map[*encryptedLink]struct{}{},
		savedAddress: o.Identity.bus(), twinHints: make(chan netip.AddrPort, 1), absent: map[string]bool{}, started: time.Now(),
		rejectedBy: map[netip.AddrPort]bool{},
	}
	c.linkServer = tlsgate.NewServer(c.linkTLS)
	c.ctx, c.cancel = context.WithCancel(context.Background())
	endpoints, port, err := c.openSockets()
	if err != nil {
		c.cancel()
		return nil, err
	}
	c.bus = &bus{
		network: o.Network, endpoints: endpoints, port: port, log: c.log,
		plainGossip: c.keyring == nil, firstBytesTime: firstBytesTime, ctx: c.ctx, cancel: c.cancel,
		onLink: o.OnLink, onOwnAddress: c.learnOwnAddress, onRefused: c.reportRefused,
		encrypt: c.encryptAccepted, checkAddress: c.checkAddress,
	}
	c.setConfiguredAddress()
	now := c.now()
	for _, m := range o.Identity.Peers() {
		if m.ID != c.id && c.peers.hasCapacity(m.ID) {
			c.peers.addSaved(m, now)
		}
	}
	c.restoreRoster(o.Identity.roster)
	return c, nil
}

// openSockets checks the options and opens the sockets.
func (c *Cluster) openSockets() ([]endpoint, int, error) {
	for _, s := range c.o.Join {
		if _, err := parseTarget(s); err != nil {
			return nil, 0, fmt.Errorf("join: %w", err)
		}
	}
	a, err := newCredentials(c.o.Secret, c.o.AlsoSecret)
	if err != nil {
		return nil, 0, err
	}
	c.creds.Store(a)
	if c.keyring, err = newKeyring(a.keys); err != nil {
		return nil, 0, err
	}
	if c.o.BusPort == NoBus {
		return nil, 0, nil
	}
	addrs, err := bindAddrs(c.o.Network, c.o.Bind, c.o.LoopbackOnly, c.log)
	if err != nil {
		return nil, 0, err
	}
	return openEndpoints(c.o.Network, addrs, c.o.BusPort)
}

// Start contacts the nodes in nodes.conf and in Options.Join, and begins to accept connections. After an error, only
// Close may be called.
func (c *Cluster) Start() error {
	c.restartMu.Lock()
	defer c.restartMu.Unlock()
	if c.ctx.Err() != nil {
		return ErrClosed
	}
	c.bus.start()
	if err := c.restartGossip(); err != nil {
		return err
	}
	c.run(c.maintain)
	c.run(c.saveLoop)
	if len(c.o.Join) > 0 {
		c.run(c.joinLoop)
	}
	if _, err := netip.ParseAddr(c.o.Advertise); c.o.Advertise != "" && err != nil {
		c.run(c.advertise)
	}
	return nil
}

// Close stops without telling the other nodes. It closes the sockets and waits for all goroutines. Links that were
// handed to OnLink, or returned by Dial, stay open.
func (c *Cluster) Close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.cancel()
	c.restartMu.Lock()
	if g := c.gossip.Load(); g != nil {
		g.stop()
	}
	c.bus.close()
	c.restartMu.Unlock() // maintain may be waiting for this lock
	c.wg.Wait()
}

// run starts a goroutine that Close waits for. It returns false if the cluster is closed.
func (c *Cluster) run(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.closed {
		c.wg.Go(f)
	}
	return !c.closed
}

// now returns the current time. All times in this package come from here, so they can be compared.
func (c *Cluster) now() time.Time { return time.Now() }

// BusPort returns the port that the bus listens on.
func (c *Cluster) BusPort() int { return c.bus.port }

// Members returns all known nodes: this node first, then the others, ordered by id. Failed nodes and handshakes in
// progress are included, but replaced nodes are not.
func (c *Cluster) Members() []Member {
	return slices.DeleteFunc(c.allMembers(), func(m Member) bool { return m.Replaced })
}

// Peers returns the other nodes that may hold jobs, ordered by id. Failed and replaced nodes are included.
func (c *Cluster) Peers() []Member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.peers.members()
}

// allMembers returns this node, and then all others in the order of their ids, including replaced ones.
func (c *Cluster) allMembers() []Member {
	c.mu.Lock()
	defer c.mu.Unlock()
	list := c.peers.members()
	for _, h := range c.handshakes {
		if !h.unlisted {
			list = append(list, h.Member)
		}
	}
	slices.SortFunc(list, func(a, b Member) int { return strings.Compare(a.ID, b.ID) })
	return append([]Member{c.self()}, list...)
}

// Self returns this node.
func (c *Cluster) Self() Member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.self()
}

// self returns this node. The caller holds c.mu.
func (c *Cluster) self() Member {
	m := c.meta().member(c.id)
	m.Self = true
	return m
}

// meta returns what this node tells the others about itself. The caller holds c.mu.
func (c *Cluster) meta() meta {
	port := cmp.Or(c.o.AdvertisePort, c.o.ClientPort)
	tls := c.o.TLSPort
	if tls == c.o.ClientPort {
		tls = port
	}
	return meta{low: versionLow, high: versionHigh, leaving: c.leaving, isolated: c.isolated, port: port, tls: tls,
		removed: c.removed.Load(), metEpoch: c.metEpoch, hostname: asHostname(c.o.Advertise),
		bus: cmp.Or(c.o.AdvertiseBusPort, c.bus.port), epoch: c.epoch, ip: c.ip, zone: c.o.Zone, sentinel: c.o.SentinelPort}
}

// beginEpoch begins a new epoch, see meta. The caller holds c.mu, and calls announce afterwards.
func (c *Cluster) beginEpoch(met bool) {
	c.epoch = max(c.epoch+1, c.now().UnixMilli())
	if !met {
		return
	}
	for _, p := range c.peers { // a peer may have taken the epoch from its own clock
		c.epoch = max(c.epoch, p.forgotEpoch+1)
		p.forgotEpoch = 0
		p.nextNotice = c.now().Add(noticePause) // the MEET may be about to undo more tombstones
	}
	c.metEpoch = c.epoch
	c.countJoin() // gossip alone can lose the new epoch, and the old tombstones would spread
	c.removed.Store(false)
	signal(c.saveNow)
}

// SetLeaving sets whether this node is leaving the cluster. It saves this to disk, then tells the other nodes.
func (c *Cluster) SetLeaving(on bool) error {
	if err := c.o.Identity.SetLeaving(on); err != nil {
		return err
	}
	c.setLeaving(on)
	return nil
}

// Retire tells the other nodes that this node is leaving, because its process is about to end. It saves nothing, so
// the node is a normal member again when it is restarted.
func (c *Cluster) Retire() { c.setLeaving(true) }

func (c *Cluster) setLeaving(on bool) {
	c.mu.Lock()
	c.leaving = on
	c.countJoin() // gossip alone can lose the change
	c.mu.Unlock()
	c.announce()
	c.wake()
}

// Stats returns how many gossip packets and connections were sent and received.
func (c *Cluster) Stats() (sent, received int64) {
	return c.bus.sent.Load(), c.bus.received.Load()
}

// wake makes maintain look for changes now.
func (c *Cluster) wake() { signal(c.maintainNow) }

func signal(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}

// warn logs a line about this node itself or about its configuration.
func (c *Cluster) warn(about, line string, args ...any) {
	c.lines.Say(slog.LevelWarn, admission.Known(about), line, args...)
}

// warnAbout logs a line about another node. An id that is not a member's may be forged, so all such ids share one
// source. The caller must not hold c.mu.
func (c *Cluster) warnAbout(id, line string, args ...any) {
	who := admission.Unknown("")
	c.mu.Lock()
	if p := c.peers[id]; p != nil && p.shown() {
		who = admission.Known(id)
	}
	c.mu.Unlock()
	c.lines.Say(slog.LevelWarn, who, line, args...)
}

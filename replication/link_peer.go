package replication

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/cluster/admission"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

const (
	// If a dial fails, the next one follows after about minBackoff. The pause doubles up to maxBackoff, and starts
	// again at minBackoff after a link that lasted for steadyAfter. Two dials are always at least minBackoff/2 apart.
	minBackoff  = 50 * time.Millisecond
	maxBackoff  = time.Second
	steadyAfter = 250 * time.Millisecond

	// If the peer has a new address, a dial that began more than staleDial ago is cancelled.
	staleDial = time.Second
)

var errRestarted = errors.New("another process of the node answers")

// peer is a node that this node keeps a link to.
type peer struct {
	links        *Links
	id           nodeset.ID
	ctx          context.Context // ends when the node is removed from the peers
	stop         context.CancelFunc
	dialRequests chan struct{}        // capacity 1; asks run to dial now
	link         atomic.Pointer[link] // nil if there is no established link
	refused      atomic.Bool          // see LinkState.Refused
	closedAt     atomic.Int64         // ms; see LinkState.ClosedAt
	declined     atomic.Bool          // the peer has answered the last dial, but there is no link
	inboundAt    atomic.Int64         // ms: when the peer's own link last brought something
	kinds        atomic.Uint32        // see LinkState.Kinds
	uncounted    atomic.Bool          // the last reply is no answer yet; changed under mu

	inbound atomic.Pointer[inboundLink] // the latest link of the peer; may be nil
	detour  atomic.Uint64               // the number of its ping that has taken the detour and is unanswered; 0: none

	mu              sync.Mutex
	unansweredSince unit.Millis // ms: oldest ping or dial without an answer, 0 if there is none
	lastReply       unit.Millis // ms: last pong or hello; see recordReply
	lastPong        unit.Millis // ms: last answer, 0 if there was none
	lastHeard       unit.Millis // ms: last answer, or when the peer was added
	silent          bool        // Changed was told that the peer is silent
	pingNumber      uint64      // of the last ping
	pingTime        time.Time   // when the last ping was sent; zero if it was answered
	rtt             time.Duration
	dialStarted     time.Time          // when the current dial began
	cancelDial      context.CancelFunc // cancels the current dial; nil if there is none

	noInbound streak // of replies that did not count
	unheard   streak // of pings in which the peer says the same about this node

	memoryUsed, memoryMax int64 // bytes, from the peer's last ping
}

func newPeer(l *Links, id nodeset.ID) *peer {
	p := &peer{links: l, id: id, dialRequests: make(chan struct{}, 1), lastHeard: l.o.Now()}
	p.inboundAt.Store(int64(p.lastHeard)) // it may have opened its link before it became a peer
	p.ctx, p.stop = context.WithCancel(l.ctx)
	return p
}

// run keeps a link to the peer, until the node is removed from the peers.
func (p *peer) run() {
	defer p.stop()
	backoff := minBackoff
	for {
		if p.connect() >= steadyAfter {
			backoff = minBackoff
		}
		if p.links.isClosed() {
			return
		}
		select {
		case <-time.After(minBackoff / 2):
		case <-p.ctx.Done():
			return
		}
		select {
		case <-p.dialRequests:
			backoff = minBackoff
		case <-time.After(rand.N(backoff/2) + backoff/2 - minBackoff/2):
			backoff = min(2*backoff, maxBackoff)
		case <-p.ctx.Done():
			return
		}
	}
}

// dialNow makes run dial at once, if there is no link. moved says that the peer may have a new address.
func (p *peer) dialNow(moved bool) {
	if p.link.Load() != nil {
		return
	}
	p.mu.Lock()
	if moved && p.cancelDial != nil && time.Since(p.dialStarted) > staleDial {
		p.cancelDial()
	}
	p.mu.Unlock()
	select {
	case p.dialRequests <- struct{}{}:
	default:
	}
}

// connect dials the peer and serves the link. It returns how long the link lasted.
func (p *peer) connect() time.Duration {
	if p.links.suspended.Load() != nil {
		return 0
	}
	ctx, cancel := context.WithCancel(p.ctx)
	defer cancel()
	out := newOutbox(int64(p.links.o.OutboxBytes), p.links.o.Now)
	out.onFail = cancel // if the outbox has failed, a dial for it is useless
	k, err := p.dial(ctx, out, handshakeTime)
	p.recordDial(err)
	p.recordSuspension(err)
	if err != nil {
		if p.ctx.Err() == nil && !errors.Is(err, admission.ErrOutdated) { // that has its own line
			p.links.lines.Say(slog.LevelInfo, logSource(p.id), "cannot link to a node; if this persists, check the network and that node's log",
				"node", hexID(p.id), "error", err)
		}
		return 0
	}
	defer context.AfterFunc(p.ctx, func() { out.fail(errNoPeer) })()
	var wg sync.WaitGroup
	wg.Go(out.commit)
	began := time.Now()
	boot := k.boot
	for err == nil {
		p.links.lines.Say(slog.LevelInfo, logSource(p.id), "linked to a node", "node", hexID(p.id), "address", k.nc.RemoteAddr().String())
		if err = k.serve(); err == nil {
			k, err = p.redial(ctx, out, boot)
		}
	}
	out.fail(err)
	err = out.waitConnEnd() // the first reason
	p.link.Store(nil)
	p.links.o.Changed()
	wg.Wait()
	if p.ctx.Err() == nil {
		p.links.lines.Say(slog.LevelWarn, logSource(p.id), "link to a node dropped; "+
			"nodes reconnect by themselves, but if this persists, check the network and that node's log", "node", hexID(p.id), "error", err)
	}
	return time.Since(began)
}

// redial opens the next connection of a link that is renewed. If the peer was restarted meanwhile, it returns an
// error, because the waiting frames are for the old process.
func (p *peer) redial(ctx context.Context, out *outbox, boot uint64) (*link, error) {
	select {
	case <-time.After(minBackoff / 2): // limits the rate, if the peer asks for a new connection again and again
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	k, err := p.dial(ctx, out, renewTime)
	if err == nil && k.boot != boot {
		k.nc.Close()
		return nil, errRestarted
	}
	return k, err
}

package replication

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"time"

	"github.com/disqo/disqo/store/unit"
)

// Each peer gets ten pings within Timeout, but the pause between two pings stays within these limits.
const (
	minPingEvery = 50 * time.Millisecond
	maxPingEvery = 500 * time.Millisecond
)

// minSilence is the shortest time without an answer after which a link is closed.
const minSilence = time.Second

// checkPeers sends pings, and closes links that are dead or too slow.
func (l *Links) checkPeers() {
	last := l.o.Now()
	for {
		timeout := l.o.Timeout()
		maxSilence := unit.Millis(max(timeout, minSilence).Milliseconds())
		select {
		case <-time.After(min(max(timeout/10, minPingEvery), maxPingEvery)):
		case <-l.ctx.Done():
			return
		}
		now := l.o.Now()
		// If this process itself was stopped, all peers seem silent. Then skip one check, so that the answers that
		// have arrived can be read first.
		inTime := now-last <= maxSilence/2
		last = now
		changed := false
		for _, p := range l.peers.Load().All {
			if inTime {
				changed = p.check(now, unit.Millis(timeout.Milliseconds()), maxSilence) || changed
			}
			p.ping(now)
		}
		if changed {
			l.o.Changed()
		}
	}
}

// recordRequest notes that the peer was asked something.
func (p *peer) recordRequest(now unit.Millis) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.unansweredSince == 0 {
		p.unansweredSince = now
	}
}

// Sizes of the parts of a ping, in bytes: its number, the node's memory, and flags.
const (
	pingSize   = 8
	pingMemory = 16
	pingFlags  = 1
)

// pingUnheard is the flag of a ping which says that the receiver's link to the sender does not work.
const pingUnheard = 1

// ping sends a ping, unless the last one is still unanswered.
func (p *peer) ping(now unit.Millis) {
	k := p.link.Load()
	if k == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.pingTime.IsZero() {
		return
	}
	p.pingNumber++
	var b [FrameOverhead + pingSize + pingMemory + pingFlags]byte
	ping := AppendFrame(b[:0], typePing, func(dst []byte) []byte {
		dst = binary.LittleEndian.AppendUint64(dst, p.pingNumber)
		var used, most int64
		if p.links.o.Memory != nil {
			used, most = p.links.o.Memory()
		}
		dst = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, uint64(used)), uint64(most))
		if p.uncounted.Load() {
			dst = append(dst, pingUnheard)
		}
		return dst
	})
	if !k.out.postPing(ping) {
		return
	}
	p.pingTime = time.Now()
	if k.out.carriesLarge() {
		p.sendDetour(p.pingNumber)
	}
	if p.unansweredSince == 0 {
		p.unansweredSince = now
	}
}

// readPing reads what a ping says about the peer.
func (p *peer) readPing(ping []byte) {
	if len(ping) < pingSize+pingMemory {
		return // the peer does not report its memory
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.memoryUsed = max(0, int64(binary.LittleEndian.Uint64(ping[pingSize:])))
	p.memoryMax = max(0, int64(binary.LittleEndian.Uint64(ping[pingSize+8:])))
	if flags := ping[pingSize+pingMemory:]; len(flags) > 0 && flags[0]&pingUnheard != 0 {
		p.unheard.note(p.links.o.Now())
	} else {
		p.unheard = streak{}
	}
}

// readPong reads the answer to a ping.
func (k *link) readPong(payload []byte) error {
	if len(payload) < pingSize {
		return fmt.Errorf("a pong of %d bytes", len(payload))
	}
	p := k.peer
	number := binary.LittleEndian.Uint64(payload)
	if number&receiptFlag != 0 {
		k.out.noteReceipt(int64(number &^ receiptFlag))
		return nil
	}
	p.mu.Lock()
	pinged := p.pingTime
	current := number == p.pingNumber && !pinged.IsZero()
	p.mu.Unlock()
	if current {
		p.recordReply(time.Since(pinged))
	}
	return nil
}

// check closes a link that is silent or too slow. It reports whether the peer became silent, or is not silent any
// more because the timeout was changed. All times are milliseconds.
func (p *peer) check(now, timeout, maxSilence unit.Millis) (changed bool) {
	p.mu.Lock()
	silent := now-p.lastHeard >= timeout
	silence := now - p.lastReply
	changed = p.silent != silent
	p.silent = silent
	oneWay := silent && p.noInbound.lasted(now, inboundFresh)
	p.mu.Unlock()
	if oneWay {
		p.links.lines.Say(slog.LevelWarn, logSource(p.id), "a node answers, but does not connect to this one; it counts as silent; "+
			"open the bus port both ways, or, if it has forgotten this node, use CLUSTER MEET or CLUSTER FORGET", "node", hexID(p.id))
	}
	k := p.link.Load()
	switch {
	case k == nil:
	case silence >= maxSilence:
		k.out.fail(fmt.Errorf("no answer for %v", time.Duration(silence)*time.Millisecond))
	default:
		k.out.checkAge(p.links.o.OutboxAge)
	}
	return changed
}

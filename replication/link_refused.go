package replication

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"syscall"

	"github.com/disqo/disqo/aof/errno"
	"github.com/disqo/disqo/cluster/admission"
	"github.com/disqo/disqo/cluster/network"
	"github.com/disqo/disqo/store/unit"
)

// ErrNoAddress is what Options.Dial returns, possibly wrapped, if it did not try to connect. Such a dial says nothing
// about the peer.
var ErrNoAddress = errors.New("the node has no address")

// otherNodeError says that the peer's address answers as another node.
type otherNodeError struct{ error }

// closeError is the reason that the other side gave for closing a connection.
type closeError string

func (e closeError) Error() string { return fmt.Sprintf("the other node says: %.256q", string(e)) }

// isRefusal reports whether the error of a dial suggests that the peer's process is not at its address.
func isRefusal(err error) bool {
	if reason, ok := errors.AsType[closeError](err); ok { // the texts are those of checkPeer, in all released versions
		return strings.HasPrefix(string(reason), "it looks for node ") || reason == "this node met itself"
	}
	return errno.Is(err, syscall.ECONNREFUSED) || errors.As(err, &otherNodeError{})
}

// isHangUp reports whether a peer that has had a link ended a dial without a word. A proxy does that if nothing listens behind it.
func (p *peer) isHangUp(err error) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	closed := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errno.Is(err, syscall.ECONNRESET, syscall.EPIPE)
	return closed && p.lastReply != 0
}

// recordEnd notes why a link in either direction has ended; see LinkState.ClosedAt. A process that has not read everything resets the link,
// but that seldom happens to both.
func (p *peer) recordEnd(err error) {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		p.closedAt.Store(int64(p.links.o.Now()))
	}
}

// recordDial notes how a dial has ended; see LinkState.Refused. A dial that was cancelled or never began changes
// nothing.
func (p *peer) recordDial(err error) {
	if errors.Is(err, ErrNoAddress) || errors.Is(err, context.Canceled) {
		return
	}
	p.declined.Store(errors.As(err, new(closeError)) || errors.Is(err, admission.ErrOutdated))
	if err == nil || p.declined.Load() || network.IsUnreachable(err) {
		p.closedAt.Store(0)
	}
	stillGone := err != nil && p.refused.Load() // the address of a container vanishes soon after its process
	gone := isRefusal(err) || p.isHangUp(err) || stillGone
	refused := gone && !p.links.hearsFrom(p)              // a firewall may refuse connections, too
	if p.refused.Swap(refused) != refused && err != nil { // a new link calls Changed itself
		p.links.o.Changed()
	}
}

// hearsFrom reports whether the peer has a link to this node on which its pings arrive.
func (l *Links) hearsFrom(p *peer) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.inbound[p.id] != nil && l.o.Now()-unit.Millis(p.inboundAt.Load()) <= 2*inboundFresh
}

package replication

import (
	"errors"
	"fmt"

	"github.com/disqo/disqo/store/unit"
)

// suspension says why a node has no links.
type suspension struct {
	reason string
	since  unit.Millis // ms: when the node stopped working
}

// suspendedFormat is the reason with which a suspended node refuses a link. The dialling node reads the time from it.
const suspendedFormat = "it has not worked for %d ms"

var errSuspended = errors.New("this node cannot work")

// Suspend closes all links, and neither opens nor accepts one until Resume. So the peers see a silent node, whatever
// their version. They log the reason. The node has not worked for the last ms milliseconds: peers count that time as
// silence too.
func (l *Links) Suspend(reason string, ms unit.Millis) {
	l.mu.Lock()
	l.suspended.Store(&suspension{reason, l.o.Now() - ms})
	for _, n := range l.inbound {
		if n.newest != nil {
			n.newest.nc.Close()
		}
	}
	l.mu.Unlock()
	for _, p := range l.peers.Load().All {
		if k := p.link.Load(); k != nil {
			k.out.fail(errSuspended)
		}
	}
}

// Resume undoes Suspend.
func (l *Links) Resume() {
	l.suspended.Store(nil)
	for _, p := range l.peers.Load().All {
		p.dialNow(false)
	}
}

// refusal returns the error with which a suspended node refuses a link, or nil.
func (l *Links) refusal() error {
	s := l.suspended.Load()
	if s == nil {
		return nil
	}
	return fmt.Errorf(suspendedFormat+": %w: %s", l.o.Now()-s.since, errSuspended, s.reason)
}

// recordSuspension takes back the answers that a peer gave when it did not work any more. err is that of a dial.
func (p *peer) recordSuspension(err error) {
	reason, ok := errors.AsType[closeError](err)
	if !ok {
		return
	}
	var ms uint32
	if _, err := fmt.Sscanf(string(reason), suspendedFormat, &ms); err != nil {
		return
	}
	since := max(1, p.links.o.Now()-unit.Millis(ms))
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastPong = min(p.lastPong, since)
	p.lastHeard = min(p.lastHeard, since)
}

package node

import (
	"sync"

	"github.com/disqo/disqo/store"
)

const (
	expiryReportEvery = 10_000 // milliseconds
	expiryReportsMax  = 20     // queues that are named each time
)

// expiries has the expired jobs that are not reported yet.
type expiries struct {
	mu     sync.Mutex
	list   []store.Expired // a last entry without a queue stands for all further ones
	nextAt int64
}

// noteExpired adds jobs to the next report.
func (n *Node) noteExpired(more []store.Expired) {
	e := &n.expiries
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, x := range more {
		e.add(x)
	}
}

func (e *expiries) add(x store.Expired) {
	for i := range e.list {
		known := &e.list[i]
		coversQueue := known.Queue == x.Queue || i >= expiryReportsMax
		if coversQueue && known.Kept == x.Kept {
			known.Jobs += x.Jobs
			return
		}
	}
	if len(e.list) >= expiryReportsMax {
		x.Queue = ""
	}
	e.list = append(e.list, x)
}

// reportExpired calls Options.OnExpired, unless it has done so a short time ago. last says that the node stops.
func (n *Node) reportExpired(last bool) {
	e, now := &n.expiries, n.Clock.Now()
	e.mu.Lock()
	var list []store.Expired
	due := last || now >= e.nextAt
	if due && len(e.list) > 0 {
		list, e.list, e.nextAt = e.list, nil, now+expiryReportEvery
	}
	e.mu.Unlock()
	for _, x := range list {
		n.options.OnExpired(x)
	}
}

package broker

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/disqo/disqo/server/node"
)

// waitedQueues limits the queues that exist only because a consumer has waited for them. They count for maxmemory and
// max-queues like all queues, and one GETJOB can name tens of thousands. Without a limit of their own, they would make the
// node refuse jobs.
type waitedQueues struct {
	mu       sync.Mutex
	names    map[string]bool // true if the name has survived a check; until then its queue may not exist yet
	bytes    int64
	prunedAt time.Time // only Sample uses it
}

const (
	waitedMemoryShare = 8  // they may take this fraction of maxmemory
	waitedCountShare  = 2  // and this fraction of max-queues
	fewQueues         = 16 // a wait that creates no more queues is never refused, so ordinary consumers are safe from others
	pruneEvery        = time.Second
)

// WaitLimitError says that a wait would create too many queues. Its text is an error reply.
type WaitLimitError struct {
	created int
	limit   string
}

func (e *WaitLimitError) Error() string {
	return fmt.Sprintf("OOM this wait would create %d queues, but queues that only have waiting consumers may take %s; wait for fewer queues",
		e.created, e.limit)
}

// AdmitWait must be called before a client waits for queues. The error is a *WaitLimitError.
func (b *Broker) AdmitWait(queues [][]byte) error {
	var missing map[string]bool
	bytes := int64(0)
	for _, name := range queues {
		if b.Node.HasQueue(name) {
			continue
		}
		if _, again := missing[string(name)]; again {
			continue
		}
		if missing == nil {
			missing = map[string]bool{}
		}
		missing[string(name)] = false
		bytes += node.QueueBytes(len(name))
	}
	if missing == nil {
		return nil
	}
	w, cfg := &b.waited, b.Config.Get()
	w.mu.Lock()
	defer w.mu.Unlock()
	switch maxBytes, maxCount := cfg.MaxMemoryOrStandard()/waitedMemoryShare, cfg.MaxQueues/waitedCountShare; {
	case len(missing) <= fewQueues:
	case w.bytes+bytes > maxBytes:
		return &WaitLimitError{len(missing), fmt.Sprintf("%d bytes, an eighth of maxmemory", maxBytes)}
	case len(w.names)+len(missing) > maxCount:
		return &WaitLimitError{len(missing), fmt.Sprintf("%d places, half of max-queues", maxCount)}
	}
	if w.names == nil {
		w.names = map[string]bool{}
	}
	for name := range missing {
		if _, known := w.names[name]; !known {
			w.bytes += node.QueueBytes(len(name))
		}
		w.names[name] = false
	}
	return nil
}

// pruneWaitedQueues removes the queues that no consumer waits for any more, and forgets those that have got a job. Unless
// they take much, it leaves them to the usual removal of idle queues, so QSTAT still shows them.
func (b *Broker) pruneWaitedQueues(now time.Time) {
	w, cfg := &b.waited, b.Config.Get()
	if now.Sub(w.prunedAt) < pruneEvery {
		return
	}
	w.prunedAt = now
	w.mu.Lock()
	var names []string
	if w.bytes > cfg.MaxMemoryOrStandard()/waitedMemoryShare/4 || len(w.names) > max(fewQueues, cfg.MaxQueues/waitedCountShare/4) {
		names = slices.Collect(maps.Keys(w.names))
	}
	w.mu.Unlock()
	for _, name := range names {
		stays := b.Node.DropIfOnlyWaitedFor([]byte(name))
		w.mu.Lock()
		if stays || !w.names[name] {
			w.names[name] = true
		} else {
			delete(w.names, name)
			w.bytes -= node.QueueBytes(len(name))
		}
		w.mu.Unlock()
	}
}

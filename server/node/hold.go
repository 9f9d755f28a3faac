package node

import (
	"cmp"
	"slices"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/store"
)

// AtomicLogBytes is how much a Hold writes to the log in one piece. A larger one is split between two of its changes.
const AtomicLogBytes = 32 << 20

// Hold makes several changes atomic. Between Begin and End, only its owner changes the shards that it has:
//
//   - Other changes wait at the gates of these shards, and so do QueueLen and List. The shards' locks are free between
//     two changes, so INFO and the like go on.
//   - The records of all changes are appended as one batch, and then their messages are posted.
//   - Waiting consumers get jobs only after the last change.
//
// Meanwhile the owner must not wait for anything but space in the log. Only one goroutine may use a Hold, and it can be
// used again after End.
type Hold struct {
	outer, inner Node // the node without and with this hold

	shards   []*shard      // in the order in which they are locked
	journal  *journal      // the log at Begin, or nil; it is not switched off before End
	reserved reservation   // for the records in fx and those of the next changes
	fx       store.Effects // the records and messages so far, and the queues that are still to be served
	frame    []byte        // buffer for messages
	serving  bool          // End serves the waiting consumers
	outcomes []outcome     // of the changes so far
	after    []func()      // End calls these when the shards are free
	logged   LogPos
}

// Held reports whether this is the Node of a Hold.
func (n *Node) Held() bool { return n.hold != nil }

// NewHold returns a Hold without shards.
func (n *Node) NewHold() *Hold {
	h := &Hold{outer: Node{state: n.state}}
	h.inner = Node{state: n.state, hold: h}
	return h
}

// Include adds the shard of a queue to those that Begin takes.
func (h *Hold) Include(queue []byte) {
	sh := h.outer.byQueue(queue)
	at, found := slices.BinarySearchFunc(h.shards, sh, func(a, b *shard) int { return cmp.Compare(a.number, b.number) })
	if !found {
		h.shards = slices.Insert(h.shards, at, sh)
	}
}

// IncludeAll makes Begin take all shards.
func (h *Hold) IncludeAll() {
	h.shards = h.shards[:0]
	for i := range h.outer.shards {
		h.shards = append(h.shards, &h.outer.shards[i])
	}
}

// Begin takes the shards, and returns the Node through which the owner reads and changes them until End. writes says that
// it will change something, and g what it will push. An error means that the log has no space for that: the Hold has
// ended then.
func (h *Hold) Begin(writes bool, g Growth) (*Node, error) {
	// If the disk is full, wait here and not behind the gates, where the compactor cannot make space.
	if j := h.outer.journal.Load(); writes && j != nil {
		if err := j.reserve(forJobs(1)); err == nil {
			j.unreserve(forJobs(1))
		} else if h.outer.journal.Load() == j {
			h.shards = h.shards[:0]
			return nil, err
		}
	}
	for _, sh := range h.shards {
		sh.gate.Lock()
		sh.setHeld(true)
	}
	h.journal = h.outer.journal.Load()
	if err := h.reserve(reservation{min(g.logged, AtomicLogBytes), aof.Ordinary}); err != nil {
		h.End(&LogPos{})
		return nil, err
	}
	return &h.inner, nil
}

func (sh *shard) setHeld(held bool) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.held = held
}

// End serves the waiting consumers, writes to the log, and releases the shards. It adds to logged what must be safe before
// the owner's client may get its answers.
func (h *Hold) End(logged *LogPos) {
	h.release()
	logged.Add(h.logged)
	for i := range h.outcomes {
		h.outcomes[i].logged = h.logged
		h.outer.carryOut(&h.outcomes[i])
	}
	for _, do := range h.after {
		do()
	}
	h.after = nil
	clear(h.outcomes)
	if h.outcomes, h.logged = h.outcomes[:0], (LogPos{}); cap(h.outcomes) > keptOutcomes {
		h.outcomes = nil
	}
}

// keptOutcomes is for how many changes a Hold keeps memory after End.
const keptOutcomes = 8

// release is the part of End before the shards are free. It frees them even if a change panics.
func (h *Hold) release() {
	defer func() {
		h.flush()
		for _, sh := range h.shards {
			sh.setHeld(false)
			sh.gate.Unlock()
		}
		h.shards, h.journal, h.fx.Unserved, h.serving = h.shards[:0], nil, nil, false
	}()
	h.serving = true
	for _, queue := range h.fx.Unserved {
		name := []byte(queue)
		h.run(h.outer.byQueue(name), nil, func(s *store.Shard, now int64, fx *store.Effects) { s.Serve(now, name, fx) })
	}
}

// apply is Node.applyToTwo for the owner.
func (h *Hold) apply(sh, second *shard, need reservation, do change) error {
	if max(h.unlogged(), len(h.fx.Outbox.Buf)) >= AtomicLogBytes {
		h.flush()
	}
	if err := h.reserve(need); err != nil {
		return err
	}
	h.run(sh, second, do)
	return nil
}

// unlogged returns the size of the records that are not appended yet.
func (h *Hold) unlogged() int { return framedSize(&h.fx.Journal) }

// reserve makes sure that the log has space for the records so far, and for need. A caller may have only one reservation,
// so it is replaced by a larger one, which doubles for a long series of changes. After an error, the records so far
// still have the space that was granted for them.
func (h *Hold) reserve(need reservation) error {
	unlogged := h.unlogged()
	covered := unlogged+need.bytes <= h.reserved.bytes && need.class >= h.reserved.class
	if h.journal == nil || need.bytes == 0 || covered {
		return nil
	}
	h.journal.unreserve(h.reserved)
	h.reserved = reservation{}
	need.bytes += max(unlogged, min(2*unlogged, AtomicLogBytes))
	if err := h.journal.reserve(need); err != nil {
		return err
	}
	h.reserved = need
	return nil
}

func (h *Hold) has(sh *shard) bool { return slices.Contains(h.shards, sh) }

// run runs a change and keeps its effects for later.
func (h *Hold) run(sh, second *shard, do change) {
	if !h.has(sh) || !h.has(cmp.Or(second, sh)) {
		panic("node: a Hold changes a shard that it does not have")
	}
	lock(sh, second)
	defer unlock(sh, second)
	defer h.keep(&sh.fx)
	sh.fx.Postpone = !h.serving
	var out outcome
	h.outer.run(sh, second, h.journal, do, &out)
	if last := len(h.outcomes) - 1; last >= 0 && out.onlyTimers() {
		h.outcomes[last].nextTimer = min(h.outcomes[last].nextTimer, out.nextTimer)
	} else {
		h.outcomes = append(h.outcomes, out)
	}
}

// keep takes over the records, messages and unserved queues of a change.
func (h *Hold) keep(fx *store.Effects) {
	h.fx.Journal.Take(&fx.Journal)
	h.fx.Outbox.Take(&fx.Outbox)
	h.fx.Unserved = append(h.fx.Unserved, fx.Unserved...)
	fx.Unserved, fx.Postpone = nil, false
}

// flush appends the records so far, and posts the messages.
func (h *Hold) flush() {
	h.logged.Add(h.outer.logAndPost(&h.fx, &h.frame, h.journal, h.reserved))
	h.reserved = reservation{}
}

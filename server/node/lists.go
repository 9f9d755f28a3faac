package node

import (
	"errors"
	"math"
	"slices"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// The methods in this file use a queue as a list of Redis. Push and Move are atomic by themselves. The others work in
// batches, so a caller makes them atomic with a Hold.

// listBatch is how many jobs of a list are read or removed before the shard's lock is released for a moment.
const listBatch = 256

// ErrMemory is the error of a push for which the node has no memory.
var ErrMemory = errors.New("node: no memory for the elements")

// Push has the options of Node.Push.
type Push struct {
	// Spec describes all elements, without their bodies. It needs a Side, and has no key and no delay. Push completes it as
	// Add does, with the id of the last element. Its Adder is called for each element whose copies the producer must wait for.
	store.Spec
	Bodies   [][]byte
	Existing bool // add nothing if no job is queued
}

// Growth is what pushes add to the memory and to the log.
type Growth struct {
	memory int64
	logged int
}

// AddGrowth adds what a push of these elements needs.
func (n *Node) AddGrowth(g *Growth, queue []byte, bodies [][]byte) {
	record := store.ElementSize(queue, n.DefaultCopies()) + aof.RecordOverhead
	for _, body := range bodies {
		g.memory += store.ElementCost(len(body))
		g.logged += record + len(body)
	}
	g.logged += changeSize + len(queue) // the note about the list, and a delivery
}

// HasMemory reports whether the node takes new elements of that size. Unlike ADDJOB, a push is not passed to other nodes
// when memory is low, since that would tear the list apart.
func (n *Node) HasMemory(g Growth) bool {
	if n.usedAtMost.Load()+g.memory <= n.ampleUpTo.Load() {
		return true
	}
	limit := n.maxMemory.Load()
	fits := limit <= 0 || n.usedAtMost.Load()+g.memory <= limit || n.Used()+g.memory <= limit
	return fits && n.MemoryLevel() == 0
}

// movesWhenFull is how many acknowledged jobs a node without memory may have, and still move elements.
const movesWhenFull = 10_000

// MovesWhenFull reports whether the node moves elements although its memory is full. A move adds no element, but the
// old id stays as an acknowledged job until all holders know. That is long if one of them is down.
func (n *Node) MovesWhenFull() bool { return n.Counts().Jobs[ClassAcked] < movesWhenFull }

// Push adds jobs to one end of a list: all of them, or none if there is an error. It returns the length of the list, and
// for how many jobs the producer must wait. The owner of a Hold checks HasMemory itself, once for all its pushes.
func (n *Node) Push(p *Push, logged *LogPos) (length, waiting int, err error) {
	var g Growth
	if n.AddGrowth(&g, p.Queue, p.Bodies); n.hold == nil && !n.HasMemory(g) {
		return 0, 0, ErrMemory
	}
	spec := &p.Spec
	if err := n.planPush(spec); err != nil {
		return 0, 0, err
	}

	specs, hash := []store.Spec{*spec}, store.Hash16(p.Queue) // one fits on the stack
	if len(p.Bodies) > 1 {
		specs = slices.Repeat(specs, len(p.Bodies))
	}
	for i, body := range p.Bodies {
		spec.ID = n.newID(hash, spec.TTL, spec.Retry == 0)
		specs[i].ID, specs[i].Body = spec.ID, body
	}
	var refused error
	err = n.apply(n.byHash(hash), reservation{g.logged, aof.Ordinary}, logged, func(s *store.Shard, now int64, fx *store.Effects) {
		length, waiting, refused = s.Push(now, specs, p.Existing, fx)
	})
	return length, waiting, firstError(err, refused)
}

// planPush completes the spec of elements, apart from id and body.
func (n *Node) planPush(spec *store.Spec) error {
	if spec.TTL == 0 {
		spec.TTL = store.Forever
	}
	err := n.plan(spec, false, false)
	spec.External = false // a node that leaves hands the elements over later, like its other jobs
	return err
}

// PreparePush returns why a push or a move to a list would be refused, apart from memory and the log. It needs a Hold. copies
// says that the elements are new, and need copies. more is all that the list gets in the Hold.
func (n *Node) PreparePush(name []byte, copies bool, more store.Load) (refused error) {
	if copies {
		if err := n.plan(&store.Spec{}, false, false); err != nil {
			return err
		}
	}
	_ = n.apply(n.byQueue(name), reservation{}, nil, func(s *store.Shard, now int64, _ *store.Effects) {
		refused = s.PreparePush(now, name, more, n.unheld(name))
	})
	return refused
}

// List calls yield with up to count jobs of a list, from position from on, counted from side, until yield returns
// false. yield runs under the shard's lock.
func (n *Node) List(name []byte, side store.Side, from, count int, yield func(*store.Job) bool) {
	sh := n.byQueue(name)
	for count > 0 {
		seen, want := 0, min(listBatch, count)
		n.readSettled(sh, func(s *store.Shard) { seen = s.List(name, side, from, want, yield) })
		if seen < want {
			return
		}
		from, count = from+seen, count-seen
	}
}

// findBatch is how many jobs of a list are compared before the shard's lock is released for a moment.
const findBatch = 8192

// Find calls found with the positions of a body among the first count jobs of a list, counted from side, until found returns
// false. It needs a Hold.
func (n *Node) Find(name, body []byte, side store.Side, count int, found func(at int) bool) {
	for from := 0; from >= 0 && from < count; {
		n.byQueue(name).read(func(s *store.Shard) { from = s.Find(name, body, side, from, min(findBatch, count-from), found) })
	}
}

// RemoveEqual deletes up to most jobs of a list that have the given body. It begins at the given end, and returns how
// many it deleted. It needs a Hold.
func (n *Node) RemoveEqual(name, body []byte, side store.Side, most int) (deleted int, err error) {
	var found []int
	n.Find(name, body, side, math.MaxInt32, func(at int) bool {
		found = append(found, at-len(found)) // where it is when those before it are gone
		return len(found) < most
	})
	return len(found), n.remove(name, len(found), func(i int) (store.Side, int) { return side, found[i] })
}

// Trim deletes so many jobs at the left and at the right end of a list. It needs a Hold.
func (n *Node) Trim(name []byte, left, right int) error {
	return n.remove(name, left+right, func(i int) (store.Side, int) {
		if i < left {
			return store.Left, 0
		}
		return store.Right, 0
	})
}

// DeleteLists deletes all queued jobs of some lists, and returns how many of the lists had any. It needs a Hold.
func (n *Node) DeleteLists(names [][]byte) (deleted int, err error) {
	lengths, bytes := make(map[string]int, len(names)), 0
	for _, name := range names {
		if _, seen := lengths[string(name)]; !seen {
			lengths[string(name)] = n.QueueLen(name)
			bytes += lengths[string(name)] * n.removalSize(name)
		}
	}
	err = n.hold.reserve(reservation{min(bytes, AtomicLogBytes), aof.Urgent})
	for i := 0; i < len(names) && err == nil; i++ {
		if length := n.QueueLen(names[i]); length > 0 {
			deleted++
			if n.ExpiresAt(names[i]) != 0 { // jobs that return to the list must not inherit the time
				err = n.SetExpiry(names[i], 0)
			}
			if err == nil {
				err = n.Trim(names[i], length, 0)
			}
		}
	}
	return deleted, err
}

// remove deletes count jobs of a list. position says where the i-th one is when those before it are gone. The log's space
// for all of them is reserved first, up to AtomicLogBytes, so that a command is refused before it has changed anything.
func (n *Node) remove(name []byte, count int, position func(i int) (store.Side, int)) error {
	sh, size := n.byQueue(name), n.removalSize(name)
	err := n.hold.reserve(reservation{min(count*size, AtomicLogBytes), aof.Urgent})
	for from := 0; from < count && err == nil; from += listBatch {
		end := min(count, from+listBatch)
		err = n.apply(sh, reservation{(end - from) * size, aof.Urgent}, nil, func(s *store.Shard, now int64, fx *store.Effects) {
			for i := from; i < end; i++ {
				side, at := position(i)
				s.Remove(now, name, side, at, count, fx)
			}
		})
	}
	return err
}

// removalSize returns what the removal of an element usually writes to the log, in bytes.
func (n *Node) removalSize(name []byte) int {
	return store.RemovalSize(name, n.DefaultCopies()) + aof.RecordOverhead
}

// Move moves a job from one queue to another, and reports whether there was one. m.NewID is set by Move, so m can be used
// for Block afterwards. look is called with the job, under the locks of two shards, so it must not block.
func (n *Node) Move(m *store.Move, look func(*store.Job), logged *LogPos) (moved bool, err error) {
	hash := n.prepareMove(m)
	var refused error
	err = n.changeTwo(n.byQueue(m.From), n.byHash(hash), n.forMove(m), logged, func(from, to *store.Shard, now int64, fx *store.Effects) {
		if refused = ErrNoMemory; to.MayName(m.To) {
			moved, refused = store.MoveJob(now, from, to, m, look, fx)
		}
	})
	return moved, firstError(err, refused)
}

// prepareMove sets m.NewID, and returns the hash of m.To.
func (n *Node) prepareMove(m *store.Move) (hash uint16) {
	hash, nonce := store.Hash16(m.To), m.Nonce
	m.NewID = func(ttl uint32, atMostOnce bool) store.ID {
		if nonce == 0 {
			return n.newID(hash, ttl, atMostOnce)
		}
		return jobid.New(hash, [2]uint64{n.rand(), nonce}, n.identity.Load().idPrefix, ttl, atMostOnce)
	}
	return hash
}

// serveMover moves a job for a waiter whose turn has come. If the log has no space for that, the waiter gets the error.
func (n *Node) serveMover(t *store.Ticket) {
	m := t.Move()
	serve := func(need reservation, refused error) error {
		return n.changeTwo(n.byQueue(m.From), n.byQueue(m.To), need, &LogPos{}, func(from, to *store.Shard, now int64, fx *store.Effects) {
			store.ServeMover(now, from, to, t, refused, fx)
		})
	}
	if err := serve(n.forMove(m), nil); err != nil {
		_ = serve(reservation{}, err)
	}
}

// forMove returns the reservation for the job that a Move would take now.
func (n *Node) forMove(m *store.Move) reservation {
	size := 0
	if n.journal.Load() != nil {
		n.List(m.From, m.Side, 0, 1, func(j *store.Job) bool {
			size = len(j.Body)
			return true
		})
	}
	return toMove(size, m.To)
}

// receiveMoved handles the LMOVE of a peer. If the log has no space, it does nothing, and the peer repeats the message.
func (n *Node) receiveMoved(sender uint16, m *wire.Moved) {
	size := 0
	n.Get(&m.OldID, func(j *store.Job) { size = len(j.Body) })
	_ = n.changeTwo(n.byHash(m.OldID.Hash()), n.byHash(m.ID.Hash()), toMove(size, []byte(m.Job.Queue)), &LogPos{},
		func(from, to *store.Shard, now int64, fx *store.Effects) {
			store.ReceiveMoved(now, from, to, sender, m, fx)
		})
}

// announceMove tells other nodes where a job that was moved is now. If the log has no space for that, the shard with the old
// id tries again later.
func (n *Node) announceMove(m store.Moved) {
	var passed []store.ID
	for moved := true; moved; {
		n.byHash(m.New.Hash()).read(func(s *store.Shard) {
			var next store.ID
			if next, moved = s.Successor(&m.New); moved {
				passed, m.New = append(passed, m.New), next
			}
		})
	}
	for i := range passed {
		n.applyUnlogged(n.byHash(passed[i].Hash()), func(s *store.Shard, _ int64, _ *store.Effects) { s.Redirect(&passed[i], &m.New) })
	}
	_ = n.changeTwo(n.byHash(m.Old.Hash()), n.byHash(m.New.Hash()), forJobs(2), &LogPos{},
		func(from, to *store.Shard, now int64, fx *store.Effects) { store.TellMoved(now, from, to, &m, fx) })
}

// toMove returns the reservation for a job with a body of that size that moves to a queue.
func toMove(size int, queue []byte) reservation {
	return reservation{size + 3*len(queue) + 2*changeSize, aof.Ordinary}
}

// changeTwo applies a change to two shards, which may be the same.
func (n *Node) changeTwo(a, b *shard, need reservation, logged *LogPos, do func(a, b *store.Shard, now int64, fx *store.Effects)) error {
	if a == b {
		return n.apply(a, need, logged, func(s *store.Shard, now int64, fx *store.Effects) { do(s, s, now, fx) })
	}
	return n.applyToTwo(a, b, need, logged, func(s *store.Shard, now int64, fx *store.Effects) { do(s, b.store, now, fx) })
}

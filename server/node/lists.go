package node

import (
	"bytes"
	"cmp"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/store"
)

// The methods in this file use a queue as a list of Redis.

// listBatch is how many jobs of a list are pushed, read or removed before the shard's lock is released for a moment.
const listBatch = 256

const pushBytes = 1 << 20 // the largest batch of a push, unless one element is larger

// Push has the options of Node.Push.
type Push struct {
	Queue    []byte
	Bodies   [][]byte
	Side     store.Side  // the end of the list
	Existing bool        // add nothing if no job is queued
	Retry    uint32      // seconds, as in store.Spec
	Adder    store.Adder // is told about each job whose copies the producer must wait for
}

// Push adds jobs to one end of a list. It returns the length of the list, and for how many jobs the producer must wait.
// These are among ids. If there is an error, some of the jobs may have been added.
func (n *Node) Push(p *Push, logged *LogPos) (ids []store.ID, length, waiting int, err error) {
	sh := n.byQueue(p.Queue)
	for from := 0; from < len(p.Bodies); {
		bodies := p.nextBatch(from)
		from += len(bodies)
		specs := make([]store.Spec, 1) // on the stack
		if len(bodies) > 1 {
			specs = make([]store.Spec, len(bodies))
		}
		need := reservation{0, aof.Ordinary}
		for i, body := range bodies {
			spec := &specs[i]
			*spec = store.Spec{Queue: p.Queue, Body: body, Side: p.Side, Retry: p.Retry, TTL: store.Forever, Adder: p.Adder}
			if err := n.plan(spec, false); err != nil {
				return ids, length, waiting, err
			}
			need.bytes += spec.PutSize() + aof.RecordOverhead + changeSize
		}
		need.bytes += changeSize + len(p.Queue) // the note about the list
		waits := 0
		var refused error
		err := n.apply(sh, need, logged, func(s *store.Shard, now int64, fx *store.Effects) {
			length, waits, refused = s.Push(now, specs, p.Existing, fx)
		})
		waiting += waits
		if err = cmp.Or(err, refused); err != nil || length == 0 {
			return ids, length, waiting, err
		}
		for i := 0; waits > 0 && i < len(specs); i++ {
			ids = append(ids, specs[i].ID)
		}
	}
	return ids, length, waiting, nil
}

// nextBatch returns the next bodies that are added in one change: not too many, and not too many bytes.
func (p *Push) nextBatch(from int) [][]byte {
	end, size := from, 0
	for end < len(p.Bodies) && end-from < listBatch && (end == from || size+len(p.Bodies[end]) <= pushBytes) {
		size += len(p.Bodies[end])
		end++
	}
	return p.Bodies[from:end]
}

// List calls yield with up to count jobs of a list, from position from on, counted from side, until yield returns
// false. yield runs under the shard's lock. If the list changes meanwhile, a job may be shown twice or not at all.
func (n *Node) List(name []byte, side store.Side, from, count int, yield func(*store.Job) bool) {
	sh := n.byQueue(name)
	for count > 0 {
		seen, want := 0, min(listBatch, count)
		sh.read(func(s *store.Shard) { seen = s.List(name, side, from, want, yield) })
		if seen < want {
			return
		}
		from, count = from+seen, count-seen
	}
}

// RemoveEqual deletes up to most jobs of a list that have the given body. It begins at the given end, and returns how
// many it deleted.
func (n *Node) RemoveEqual(name, body []byte, side store.Side, most int, logged *LogPos) (deleted int, err error) {
	matches := func(j *store.Job) bool { return bytes.Equal(j.Body, body) }
	for from := 0; deleted < most; {
		left, gone := 0, 0
		err := n.apply(n.byQueue(name), forJobs(listBatch), logged, func(s *store.Shard, now int64, fx *store.Effects) {
			left, gone = s.Remove(now, name, side, from, listBatch, most-deleted, matches, fx)
		})
		from, deleted = from+left, deleted+gone
		if err != nil || left+gone == 0 {
			return deleted, err
		}
	}
	return deleted, nil
}

// Trim deletes jobs at one end of a list. excess says how many, given the length of the list. It is called under the
// shard's lock, so a job that another client pushes meanwhile does not count.
func (n *Node) Trim(name []byte, side store.Side, excess func(length int) int, logged *LogPos) error {
	all := func(*store.Job) bool { return true }
	for left := -1; left != 0; {
		gone := 0
		err := n.apply(n.byQueue(name), forJobs(listBatch), logged, func(s *store.Shard, now int64, fx *store.Effects) {
			if left < 0 {
				left = excess(s.Len(name))
			}
			_, gone = s.Remove(now, name, side, 0, min(left, listBatch), listBatch, all, fx)
		})
		if err != nil || gone == 0 {
			return err
		}
		left -= gone
	}
	return nil
}

// Move moves a job from one queue to another, and reports whether there was one. m.NewID is set by Move. look is called
// with the job, under the locks of two shards, so it must not block.
func (n *Node) Move(m *store.Move, look func(*store.Job), logged *LogPos) (moved bool, err error) {
	m.NewID = func(ttl uint32, atMostOnce bool) store.ID {
		return store.NewID(store.Hash16(m.To), [2]uint64{n.rand(), n.rand()}, n.identity.Load().idPrefix, ttl, atMostOnce)
	}
	from, to := n.byQueue(m.From), n.byQueue(m.To)
	if m.ID != nil {
		from = n.byHash(m.ID.Hash())
	}
	size := 0
	measure := func(j *store.Job) bool {
		size = len(j.Body)
		return true
	}
	if m.ID != nil {
		n.Get(m.ID, func(j *store.Job) { measure(j) })
	} else {
		n.List(m.From, m.Side, 0, 1, measure)
	}
	var refused error
	err = n.changeTwo(from, to, toMove(size, m.To), logged, func(from, to *store.Shard, now int64, fx *store.Effects) {
		moved, refused = store.MoveJob(now, from, to, m, look, fx)
	})
	return moved, cmp.Or(err, refused)
}

// receiveMoved gives a copy the id and queue that the job has got at another node.
func (n *Node) receiveMoved(sender uint16, m *store.Message) error {
	size := 0
	n.Get(&m.Origin, func(j *store.Job) { size = len(j.Body) })
	err := n.changeTwo(n.byHash(m.Origin.Hash()), n.byHash(m.ID.Hash()), toMove(size, []byte(m.Job.Queue)), &LogPos{},
		func(from, to *store.Shard, now int64, fx *store.Effects) {
			store.ReceiveMoved(now, from, to, sender, m, fx)
		})
	if err != nil {
		return errRefused // the sender repeats the message
	}
	return nil
}

// tellMoved tells other nodes that a job was moved. If the log has no space for that, the shard with the old id tries
// again later.
func (n *Node) tellMoved(m *store.Moved) {
	_ = n.changeTwo(n.byHash(m.Old.Hash()), n.byHash(m.New.Hash()), forJobs(2), &LogPos{},
		func(from, to *store.Shard, now int64, fx *store.Effects) { store.TellMoved(now, from, to, m, fx) })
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

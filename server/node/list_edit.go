package node

import (
	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/store"
)

// The methods in this file change the middle of a list. They need a Hold.

// Gap is a place in a list.
type Gap = store.Gap

// Insert is Push for one element in a gap.
func (n *Node) Insert(p *Push, g Gap) (waiting int, err error) {
	sh, crowded := n.byQueue(p.Queue), false
	insert := func(s *store.Shard, now int64, spec *store.Spec, fx *store.Effects) (waits bool, err error) {
		waits, crowded, err = s.Insert(now, spec, g, fx)
		return waits, err
	}
	if waiting, err = n.addElement(p, insert); !crowded {
		return waiting, err
	}
	var shifts []store.Shift
	sh.read(func(s *store.Shard) { shifts = s.Spread(p.Queue, g) })
	if err = n.shift(p.Queue, p.Queue, shifts); err != nil {
		return 0, err
	}
	return n.addElement(p, insert)
}

// Set is Push for one element that replaces the job at a position, which counts from the left and must exist.
func (n *Node) Set(p *Push, at int) (waiting int, err error) {
	return n.replacing().addElement(p, func(s *store.Shard, now int64, spec *store.Spec, fx *store.Effects) (bool, error) {
		return s.Set(now, spec, at, fx)
	})
}

// addElement completes the spec of a push with one element, and lets add add it.
func (n *Node) addElement(p *Push, add func(*store.Shard, int64, *store.Spec, *store.Effects) (bool, error)) (waiting int, err error) {
	if err := n.planPush(&p.Spec); err != nil {
		return 0, err
	}
	var g Growth
	n.AddGrowth(&g, p.Queue, p.Bodies)
	spec := p.Spec
	spec.ID, spec.Body = n.newID(store.Hash16(p.Queue), spec.TTL, spec.Retry == 0), p.Bodies[0]
	var waits bool
	var refused error
	need := reservation{g.logged + n.removalSize(p.Queue), aof.Ordinary}
	err = n.apply(n.byQueue(p.Queue), need, nil, func(s *store.Shard, now int64, fx *store.Effects) { waits, refused = add(s, now, &spec, fx) })
	if waits {
		waiting = 1
	}
	return waiting, firstError(err, refused)
}

// Rename replaces a list by another one, which must have jobs. They keep their order, age and expiry time.
func (n *Node) Rename(from, to []byte) error {
	var shifts []store.Shift
	n.Peek(from, n.QueueLen(from), false, func(j *store.Job) bool {
		shifts = append(shifts, store.Shift{ID: j.ID, Size: len(j.Body)})
		return true
	})
	expires, replaced := n.ExpiresAt(from), n.QueueLen(to)
	if replaced > 0 {
		n = n.replacing()
	}
	err := n.PreparePush(to, false, n.growthByRename(to, shifts))
	if err == nil {
		err = n.reserveShifts(to, shifts, replaced*n.removalSize(to))
	}
	if err == nil {
		err = n.Trim(to, replaced, 0)
	}
	if err == nil {
		err = n.shift(from, to, shifts)
	}
	if err == nil {
		err = n.SetExpiry(to, expires)
	}
	return err
}

// growthByRename returns by how much a list with settings grows if other jobs replace its own.
func (n *Node) growthByRename(list []byte, shifts []store.Shift) (more store.Load) {
	if n.Rules().For(list) == nil {
		return more
	}
	for i := range shifts {
		more = more.Plus(store.Load{Jobs: 1, Bytes: int64(shifts[i].Size)})
	}
	n.Peek(list, n.QueueLen(list), false, func(j *store.Job) bool {
		more = more.Plus(store.Load{Jobs: -1, Bytes: -int64(len(j.Body))})
		return true
	})
	return more
}

// reserveShifts reserves the log's space for shifts and some more bytes, up to AtomicLogBytes. So a command is refused before
// it has changed anything.
func (n *Node) reserveShifts(to []byte, shifts []store.Shift, bytes int) error {
	for i := range shifts {
		bytes += toMove(shifts[i].Size, to).bytes
	}
	return n.hold.reserve(reservation{min(bytes, AtomicLogBytes), aof.Ordinary})
}

func (n *Node) shift(from, to []byte, shifts []store.Shift) (refused error) {
	m := &store.Move{From: from, To: to}
	n.prepareMove(m)
	for i := 0; i < len(shifts) && refused == nil; i++ {
		err := n.changeTwo(n.byQueue(from), n.byQueue(to), toMove(shifts[i].Size, to), nil, func(from, to *store.Shard, now int64, fx *store.Effects) {
			refused = store.ShiftJob(now, from, to, m, &shifts[i], fx)
		})
		refused = firstError(err, refused)
	}
	return refused
}

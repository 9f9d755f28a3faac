package queueing

import (
	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
)

// The methods in this file change the middle of a list. They need a TxLock.

// Insert adds one element in a gap of a list.
func (qs *Queues) Insert(p *Push, g store.Gap) (waiting int, err error) {
	sh, crowded := qs.shards.ByQueue(p.Queue), false
	insert := func(s *store.Shard, now int64, spec *store.Spec, fx *store.Effects) (waits bool, err error) {
		waits, crowded, err = s.Insert(now, spec, g, fx)
		return waits, err
	}
	waiting, err = qs.addElement(p, insert)
	if !crowded {
		return waiting, err
	}
	var shifts []store.Shift
	sh.Read(func(s *store.Shard) { shifts = s.Spread(p.Queue, g) })
	if err = qs.shift(p.Queue, p.Queue, shifts); err != nil {
		return 0, err
	}
	return qs.addElement(p, insert)
}

// Set replaces the element at a position, which counts from the left and must exist.
func (qs *Queues) Set(p *Push, at int) (waiting int, err error) {
	return qs.replacing().addElement(p, func(s *store.Shard, now int64, spec *store.Spec, fx *store.Effects) (bool, error) {
		return s.Set(now, spec, at, fx)
	})
}

// addElement completes the spec of a push with one element, and lets add add it.
func (qs *Queues) addElement(p *Push, add func(*store.Shard, int64, *store.Spec, *store.Effects) (bool, error)) (waiting int, err error) {
	if err := qs.planPush(&p.Spec); err != nil {
		return 0, err
	}
	var g Growth
	qs.AddGrowth(&g, p.Queue, p.Bodies)
	spec := p.Spec
	spec.ID, spec.Body = qs.peers.Self.NewJobID(jobid.Hash16(p.Queue), spec.TTL, spec.Retry == 0), p.Bodies[0]
	var waits bool
	var refused error
	need := forNew(&spec, g.AOFBytes+qs.removalSize(p.Queue))
	err = qs.shards.Apply(qs.shards.ByQueue(p.Queue), need, nil, func(s *store.Shard, now int64, fx *store.Effects) { waits, refused = add(s, now, &spec, fx) })
	if waits {
		waiting = 1
	}
	return waiting, shards.FirstError(qs.gate.CountDisk(err), refused)
}

// Rename replaces a list by another one, which must have jobs. They keep their order, age and expiry time.
func (qs *Queues) Rename(from, to []byte) error {
	var shifts []store.Shift
	qs.shards.Peek(from, qs.shards.QueueLen(from), false, func(j *store.Job) bool {
		shifts = append(shifts, store.Shift{ID: j.ID, Size: len(j.Body)})
		return true
	})
	expires, replaced := qs.shards.ExpiresAt(from), qs.shards.QueueLen(to)
	if replaced > 0 {
		qs = qs.replacing()
	}
	err := qs.PreparePush(to, qs.growthByRename(to, shifts))
	if err == nil && qs.shards.IsSortedSet(from) {
		err = qs.PrepareMembers(to)
	}
	if err == nil {
		err = qs.reserveShifts(to, shifts, replaced*qs.removalSize(to))
	}
	if err == nil {
		err = qs.Trim(to, replaced, 0)
	}
	if err == nil {
		err = qs.shift(from, to, shifts)
	}
	if err == nil {
		err = qs.SetExpiry(to, expires)
	}
	return err
}

// growthByRename returns by how much a list with settings grows if other jobs replace its own.
func (qs *Queues) growthByRename(list []byte, shifts []store.Shift) (more store.Load) {
	if qs.rules.Book().For(list) == nil {
		return more
	}
	for i := range shifts {
		more = more.Plus(store.Load{Jobs: 1, Bytes: int64(shifts[i].Size)})
	}
	qs.shards.Peek(list, qs.shards.QueueLen(list), false, func(j *store.Job) bool {
		more = more.Plus(store.Load{Jobs: -1, Bytes: -int64(len(j.Body))})
		return true
	})
	return more
}

// reserveShifts reserves the AOF's space for shifts and some more bytes, up to AtomicAOFBytes. So a command is refused before
// it has changed anything.
func (qs *Queues) reserveShifts(to []byte, shifts []store.Shift, bytes int) error {
	for i := range shifts {
		bytes += toMove(shifts[i].Size, to).Bytes
	}
	return qs.shards.Reserve(shards.Reservation{Bytes: min(bytes, shards.AtomicAOFBytes), Class: aof.Ordinary})
}

func (qs *Queues) shift(from, to []byte, shifts []store.Shift) (refused error) {
	m := &store.Move{From: from, To: to}
	qs.prepareMove(m)
	for i := 0; i < len(shifts) && refused == nil; i++ {
		err := qs.shards.ChangeTwo(qs.shards.ByQueue(from), qs.shards.ByQueue(to), toMove(shifts[i].Size, to), nil, func(from, to *store.Shard, now int64, fx *store.Effects) {
			refused = store.ShiftJob(now, from, to, m, &shifts[i], fx)
		})
		refused = shards.FirstError(err, refused)
	}
	return refused
}

// replacing returns the Queues for a command in a TxLock that replaces jobs.
func (qs *Queues) replacing() *Queues {
	replacing := qs.Through(qs.shards.Replacing())
	return &replacing
}

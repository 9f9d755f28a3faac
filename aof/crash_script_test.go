package aof_test

import (
	"fmt"

	"github.com/disqo/disqo/aof/memfs"
)

// traffic appends a few records and sometimes commits them.
func (w *owner) traffic() error {
	list := make([]rec, 1+w.rng.IntN(4))
	for i := range list {
		key := uint16(w.rng.IntN(int(w.keys)))
		if _, ok := w.live[key]; ok && w.rng.IntN(3) == 0 {
			list[i] = w.newRecord(key, 0)
		} else {
			list[i] = w.newRecord(key, w.lastID+1+uint64(i))
		}
	}
	if w.sizes.hugeOneIn > 0 && w.rng.IntN(w.sizes.hugeOneIn) == 0 {
		list = list[:1]
		list[0].pad = w.sizes.huge
	}
	if err := w.append(list...); err != nil {
		return err
	}
	switch dice := w.rng.IntN(10); {
	case dice < 5:
		return w.commit(w.log.End())
	case dice < 6:
		return w.sync(w.log.End())
	case dice < 7:
		return w.commit(w.appended[w.rng.IntN(len(w.appended))].pos)
	case dice < 8:
		w.log.Tick()
		return w.log.Err()
	}
	return nil
}

// weights say how many of 1,000 steps do something else than traffic.
type weights struct{ reclaim, rotate, restart, epoch, off int }

// step does one random thing that the owner of a log may do.
func (w *owner) step(often weights) error {
	dice := w.rng.IntN(1000)
	for _, one := range []struct {
		often int
		do    func() error
	}{
		{often.reclaim, func() error { return w.reclaim(1 + w.rng.IntN(3)) }},
		{often.rotate, w.rotate},
		{often.restart, w.restart},
		{often.epoch, func() error {
			if err := w.closeOrKill(); err != nil {
				return err
			}
			return w.begin()
		}},
		{often.off, w.switchOff},
	} {
		dice -= one.often
		if dice < 0 {
			return one.do()
		}
	}
	return w.traffic()
}

// rotate seals the head.
func (w *owner) rotate() error {
	if err := w.log.Rotate(); err != nil {
		return fmt.Errorf("rotate: %w", err)
	}
	return nil
}

// close closes the log.
func (w *owner) close() error {
	if err := w.log.Close(); err != nil {
		return fmt.Errorf("close: %w", err)
	}
	w.history.ack(len(w.history.recs))
	w.log = nil
	return nil
}

// closeOrKill ends the log, with or without closing it.
func (w *owner) closeOrKill() error {
	if w.rng.IntN(2) == 0 {
		return w.close()
	}
	w.log.Abandon()
	w.log = nil
	return nil
}

// restart ends the log by closing it, a kill or a power loss, and opens it again.
func (w *owner) restart() error {
	switch w.rng.IntN(4) {
	case 0, 1:
		if err := w.close(); err != nil {
			return err
		}
	case 2:
		w.moveTo((*memfs.FS).Kill)
	case 3:
		w.powerLoss()
	}
	return w.open()
}

// powerLoss continues on a random state after a power loss.
func (w *owner) powerLoss() {
	w.moveTo(func(f *memfs.FS) *memfs.FS { return f.CrashRandom(w.rng) })
	for _, h := range w.oracle.allowed {
		h.written = h.acked
	}
}

// moveTo continues on the file system that end returns.
func (w *owner) moveTo(end func(*memfs.FS) *memfs.FS) {
	fs := w.fs
	w.setFS(end(fs))
	w.log.Abandon()
	w.log = nil
	fs.OnOp(nil)
	w.fs.OnOp(w.hook)
}

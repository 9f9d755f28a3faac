package aof

import (
	"errors"
	"fmt"
	"time"

	"github.com/disqo/disqo/store/planted"
)

// sync syncs the head. If there is no disk space, it waits and tries again. It needs the token and mu.
func (l *Log) sync() error {
	for {
		l.writing.begin()
		err := l.rewriteUnsynced()
		if err == nil {
			err = l.syncHead()
		}
		l.writing.end()
		if err == nil || l.err != nil {
			return err
		}
		full, isFull := errors.AsType[*FullError](err)
		if !isFull {
			return err
		}
		if err := l.waitForSpace(full); err != nil {
			return err
		}
	}
}

// syncHead makes everything durable that was written to the head before the call. The caller holds mu but
// needs no token; mu is released during the sync. After a *FullError the AOF still works: the goroutine with
// the token repeats the sync.
func (l *Log) syncHead() error {
	l.mu.Unlock()
	l.syncMu.Lock()
	defer l.syncMu.Unlock()
	l.mu.Lock()
	if l.err != nil {
		return l.err
	}
	head := l.head
	off := l.headUsed
	pos := l.written.Load()
	if l.headSynced >= off {
		l.synced.Store(pos) // the last sync may have come between the write of a batch and the update of its position
		return nil
	}
	if l.syncBlocked != nil {
		return l.syncBlocked
	}
	l.mu.Unlock()
	began := time.Now()
	var err error
	if !planted.Is(planted.AckBeforeSync) {
		err = l.syncFile(head.file)
	}
	took := time.Since(began)
	l.mu.Lock()
	if noSpace(err) {
		l.syncBlocked = &FullError{Path: head.path, Need: off - l.headSynced, Err: err, writing: true}
		l.grant()
		return l.syncBlocked
	}
	if err != nil {
		return l.fail(fmt.Errorf("aof: syncing %s: %w", head.path, err))
	}
	if l.err != nil {
		return l.err
	}
	l.stats.Syncs++
	l.stats.SyncLast = took
	l.stats.SyncTotal += took
	if took > time.Second {
		l.stats.Slow++
	}
	l.headSynced = off
	l.synced.Store(pos)
	l.spaceReturned()
	return nil
}

// syncFile syncs a file of the AOF. If all other work waits for the sync anyway, it keeps the processor: that saves two
// switches between threads, and more writers join the next batch.
func (l *Log) syncFile(f File) error {
	if f, ok := f.(interface{ SyncInPlace() error }); ok && l.always() && l.opts.Alone != nil && l.opts.Alone() {
		return f.SyncInPlace()
	}
	return f.Sync()
}

// rewriteUnsynced writes the unsynced data of the head again after a sync that found no disk space. The
// kernel may believe that this data is on the disk, and then no later sync would write it. It needs the token
// and mu.
func (l *Log) rewriteUnsynced() error {
	if l.syncBlocked == nil {
		return nil
	}
	head := l.head
	from := l.headSynced
	to := l.headUsed
	l.mu.Unlock()
	err := l.checkUnsynced(head, from, to)
	if err == nil {
		err = writeAgain(head.file, from, to)
	}
	l.mu.Lock()
	switch {
	case err == nil:
		l.syncBlocked = nil
		return nil
	case noSpace(err):
		return &FullError{Path: head.path, Need: to - from, Err: err, writing: true}
	}
	return l.fail(fmt.Errorf("aof: writing %s again at %d: %w", head.path, from, err))
}

// checkUnsynced checks that the kernel still has valid batches between two offsets of the head.
func (l *Log) checkUnsynced(head *segment, from, to int64) error {
	r := reader{dir: l.opts.Dir, name: segmentName(head.number), file: head.file, size: head.size, salt: l.salt}
	for from < to {
		h, _, why, err := r.batch(from, head.number)
		if err != nil {
			return err
		}
		if why != "" {
			return fmt.Errorf("what could not be synced is gone: %s", why)
		}
		from += batchSize(int64(h.length))
	}
	return nil
}

package aof

import (
	"fmt"
	"time"
)

// Copy-on-write file systems such as btrfs and ZFS need new space for every write, also to blocks that a file
// already has. So any write or sync can find the disk full. That is not a failure: the AOF gives back a spare
// and repeats the write or sync.

// slackName is a file that holds the space that must stay free when a spare is made.
const slackName = "slack"

// waitForSpace is called when a write or a sync found no disk space. It returns when the caller should try
// again. The first time this is at once. From the second time on it makes the last spare smaller. Without a
// spare it waits a second, so that others can free space; but if the AOF is being opened or closed, it fails.
// It needs the token and mu.
func (l *Log) waitForSpace(full *FullError) error {
	retried := l.writeBlocked != nil
	l.writeBlocked = full
	l.grant()
	switch {
	case !retried || l.shrinkLastSpare() || l.err != nil:
	case !l.running || l.closing:
		return l.fail(full)
	default:
		l.mu.Unlock()
		time.Sleep(retryDelay)
		l.mu.Lock()
	}
	return l.err
}

// spaceReturned is called after a write or sync that succeeded. The caller holds mu.
func (l *Log) spaceReturned() {
	if l.writeBlocked == nil {
		return
	}
	l.writeBlocked = nil
	l.grant()
	wake(l.wakeAllocator)
}

// shrinkLastSpare replaces the last spare by a smaller one, or by none, and returns false if there is no
// spare to give back. It removes the file and makes a new one, because btrfs may not free the space of a file
// that is cut. It needs the token and mu.
func (l *Log) shrinkLastSpare() bool {
	l.mu.Unlock()
	l.allocMu.Lock()
	defer l.allocMu.Unlock()
	l.mu.Lock()
	n := len(l.spares) - 1
	becomesHead := n == 0 && l.sealing
	if n < 0 || becomesHead {
		return false
	}
	s := l.spares[n]
	l.mu.Unlock()
	err := l.opts.FS.Remove(s.path)
	if err == nil {
		err = s.file.Close()
	}
	l.mu.Lock()
	if noSpace(err) {
		return false
	}
	if err != nil {
		_ = l.fail(fmt.Errorf("aof: removing %s: %w", s.path, err))
		return false
	}
	l.spares = l.spares[:n]
	l.makeSmallerSpare(s.number) // at once, before other programs take the space
	l.growSlack()
	l.keptByUrgent = min(l.keptByUrgent, l.capacity()/2)
	return true
}

// growSlack doubles the slack, because it was not enough.
func (l *Log) growSlack() {
	l.slack = min(2*l.slack, l.opts.SegmentSize)
}

// allocate enlarges a file from one size to another, if leaveFree bytes stay free on the disk. Otherwise the
// file keeps its old size.
func (l *Log) allocate(f File, from, size, leaveFree int64) error {
	if leaveFree > 0 {
		release, err := l.occupySpace(leaveFree)
		defer release()
		if err != nil {
			return err
		}
	}
	err := f.Allocate(size)
	if err != nil {
		if failed := f.Truncate(from); failed != nil && !noSpace(failed) {
			return failed
		}
	}
	return err
}

// occupySpace takes disk space until release is called. It uses a file of its own, because btrfs may not free
// the space that is cut off another file.
func (l *Log) occupySpace(bytes int64) (release func(), err error) {
	path := l.path(slackName)
	f, err := l.opts.FS.Create(path)
	if err != nil {
		return func() {}, err
	}
	return func() {
		_ = l.opts.FS.Remove(path) // if this fails, the next start removes it
		_ = f.Close()
	}, f.Allocate(bytes)
}

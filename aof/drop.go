package aof

import (
	"github.com/disqo/disqo/store/planted"
)

// Drop removes all segments with a lower number than below. The caller must not need any record in them.
// First it makes everything durable that was appended so far, together with a batch that names the new oldest
// segment. It never removes the head, and nothing before Image was called. After a *FullError the segments
// are still there, and the AOF still works.
func (l *Log) Drop(below uint32) error {
	l.dropMu.Lock()
	defer l.dropMu.Unlock()
	if err := l.acquire(); err != nil {
		return err
	}
	below = min(below, l.head.number)
	if below <= l.first || !l.imageComplete {
		l.release()
		return nil
	}
	if planted.Is(planted.UnlinkEarly) {
		_ = l.opts.FS.Remove(l.path(segmentName(l.first)))
	}
	err := l.flushDurably(batchNote{first: below})
	names := l.forgetSealed(below)
	l.release()
	if err != nil {
		return err
	}
	if err := l.removeSegments(names); err != nil {
		return err
	}
	if l.Full() != nil {
		l.makeSpares() // so that the next call of Sizes or Reserve sees the free space
	}
	return nil
}

// forgetSealed removes the segments below this number from the list of sealed ones, if a batch already says
// that they are gone. It returns their file names, the oldest first. The caller holds mu.
func (l *Log) forgetSealed(below uint32) (names []string) {
	for len(l.sealed) > 0 && l.sealed[0].Number < below && l.first >= below {
		names = append(names, segmentName(l.sealed[0].Number))
		l.sealed = l.sealed[1:]
	}
	return names
}

// removeSegments removes files that are no longer part of the AOF, durably. If there is no disk space for
// that, the next call tries again. The caller holds dropMu.
func (l *Log) removeSegments(names []string) error {
	l.unremoved = append(l.unremoved, names...)
	err := removeFiles(l.opts.FS, l.opts.Dir, l.unremoved)
	switch {
	case err == nil:
		l.unremoved = nil
	case !noSpace(err):
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.fail(err)
	}
	return nil
}

// Image says that all live records were appended since Begin. It makes this durable and removes the files of
// older epochs. From then on, this epoch is the AOF.
func (l *Log) Image() error {
	l.dropMu.Lock()
	defer l.dropMu.Unlock()
	if err := l.acquire(); err != nil {
		return err
	}
	err := l.flushDurably(batchNote{flags: FlagImage})
	old := l.oldFiles
	if err == nil {
		l.oldFiles = nil
	}
	l.release()
	if err != nil {
		return err
	}
	if l.opts.KeepOld && len(old) > 0 {
		return l.keepOld(old)
	}
	return l.removeSegments(old)
}

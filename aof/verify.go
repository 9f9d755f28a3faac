package aof

import (
	"errors"
	"io"
	"io/fs"
	"slices"
	"syscall"

	"github.com/disqo/disqo/aof/errno"
)

// The AOF writes through open files, so it gets no error if another program removes, moves, replaces or shortens them.
// It therefore opens them again by name, as a restart would, and looks for what it has written.

// ChangedError ends an AOF whose files were changed by another program. The disk itself works, so the owner can begin a
// new AOF.
type ChangedError struct {
	Path string
	Why  string
}

func (e *ChangedError) Error() string { return "aof: " + e.Path + " " + e.Why }

// What happened to a file.
const (
	whyGone      = "was removed or moved"
	whyShortened = "was shortened or replaced"
	whyReplaced  = "was replaced or overwritten"
)

// asChanged returns a *ChangedError if err says that the directory does not have the names that the AOF gave it.
// Otherwise it returns err.
func (l *Log) asChanged(err error) error {
	switch {
	case isGone(err):
		return &ChangedError{l.opts.Dir, whyGone}
	case errors.Is(err, fs.ErrExist):
		return &ChangedError{l.opts.Dir, whyReplaced}
	}
	return err
}

func isGone(err error) bool { return isNotExist(err) || errno.Is(err, syscall.ENOTDIR) }

// AllSegments makes Verify check every sealed segment.
const AllSegments = 1 << 30

// Verify checks the head, the first spare and at most so many sealed segments; the next call goes on with the following
// ones. If a file was changed, the AOF fails with a *ChangedError. Verify returns that error, also if it was found
// earlier, and otherwise nil. It reads a few bytes of each file, and does not hold up writers.
func (l *Log) Verify(sealed int) *ChangedError {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.verifyHead()
	if len(l.spares) > 0 && l.writeBlocked == nil { // a blocked write gives spares back
		spare := l.spares[0]
		l.verify(expectation{number: spare.number}, func() bool { return l.writeBlocked == nil && slices.Contains(l.spares, spare) })
	}
	from := l.verifiedSealed
	l.verifiedSealed += min(sealed, len(l.sealed))
	for _, s := range inTurn(l.sealed, from, sealed) {
		l.verify(expectation{number: s.Number, sealedAt: s.used}, func() bool { return s.Number >= l.first })
	}
	changed, _ := errors.AsType[*ChangedError](l.err)
	return changed
}

// inTurn returns a copy of at most n segments from an index on. After the last one comes the first.
func inTurn(all []SealedSegment, from, n int) []SealedSegment {
	some := make([]SealedSegment, min(n, len(all)))
	for i := range some {
		some[i] = all[(from+i)%len(all)]
	}
	return some
}

// verifyHead checks that the head has its last batch. It must also have the one that the previous check saw: after an
// older copy was written over the file, only later batches are there. The caller holds mu, which is released meanwhile.
func (l *Log) verifyHead() {
	head := l.head
	want := expectation{number: head.number, size: head.size, batches: [2]int64{head.verifiedBatch, head.lastBatch}}
	head.verifiedBatch = head.lastBatch
	l.verify(want, func() bool { return l.head == head })
}

// verifyWrittenHead checks that the head segment was not replaced or overwritten. The caller has the token. Opening a file costs
// more than writing a batch, so it reads through its own file while the name still leads there. The checksum of a batch identifies
// the segment as well as its header does.
func (l *Log) verifyWrittenHead() {
	head := l.head
	path := head.path
	size := head.size
	earlier := head.verifiedBatch
	if f, ok := head.file.(osFile); ok && earlier != 0 {
		l.mu.Unlock()
		p := probe{file: f, number: head.number, salt: l.salt}
		intact := f.isAt(path, size) && p.hasBatch(earlier, 0)
		l.mu.Lock()
		if intact {
			head.verifiedBatch = head.lastBatch
			return
		}
	}
	l.verifyHead()
}

// expectation is what a segment must have, beside its header. Fields that are 0 expect nothing.
type expectation struct {
	number   uint32
	size     int64    // at least
	batches  [2]int64 // offsets of batches
	sealedAt int64    // end of the seal
}

// verify ends the AOF if a segment is not as expected. The caller holds mu, which is released meanwhile. So the AOF
// itself may change the file, and stillHolds reports that it has not.
func (l *Log) verify(want expectation, stillHolds func() bool) {
	if l.err != nil {
		return
	}
	path := l.path(segmentName(want.number))
	l.mu.Unlock()
	why := l.compare(path, want)
	l.mu.Lock()
	if why != "" && stillHolds() {
		_ = l.fail(&ChangedError{path, why})
	}
}

// compare returns how a file differs from the expectation, or "". Errors that prove no change, such as a lack of file
// descriptors, count as no difference.
func (l *Log) compare(path string, want expectation) (why string) {
	f, err := l.opts.FS.Open(path, false)
	if isGone(err) {
		return whyGone
	}
	if err != nil {
		return ""
	}
	defer func() { _ = f.Close() }() // nothing was written
	size, err := f.Size()
	if err != nil {
		return ""
	}
	if size < max(want.size, minFileSize) {
		return whyShortened
	}
	p := probe{file: f, number: want.number, salt: l.salt}
	same := p.hasHeader(l.epoch)
	for _, off := range want.batches {
		if same && off != 0 {
			same = p.hasBatch(off, 0)
		}
	}
	if want.sealedAt > 0 { // Thin may just have replaced the file by a shorter one
		same = same && (p.hasBatch(want.sealedAt-BatchHeader, FlagSeal) || p.hasBatch(size-BatchHeader, FlagSeal))
	}
	switch {
	case same || p.failed:
		return ""
	case size < want.sealedAt:
		return whyShortened
	}
	return whyReplaced
}

// probe reads headers from a segment.
type probe struct {
	file         File
	number, salt uint32
	buf          [SegmentHeader]byte
	failed       bool // a read has failed
}

// read returns n bytes from an offset, or nil.
func (p *probe) read(off int64, n int) []byte {
	got, err := p.file.ReadAt(p.buf[:n], off)
	if got < n {
		p.failed = p.failed || !errors.Is(err, io.EOF)
		return nil
	}
	return p.buf[:n]
}

func (p *probe) hasHeader(epoch uint64) bool {
	h, _, why := decodeSegmentHeader(p.read(0, SegmentHeader))
	return why == "" && h.number == p.number && h.epoch == epoch && h.salt == p.salt
}

func (p *probe) hasBatch(off int64, flags Flags) bool {
	b := p.read(off, BatchHeader)
	if b == nil {
		return false
	}
	h, ok := decodeBatchHeader(b, p.number, p.salt, off)
	return ok && h.flags&flags == flags
}

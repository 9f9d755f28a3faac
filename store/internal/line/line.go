// Package line keeps the handles of jobs in order, and is fastest when they come and go as in a queue.
package line

import (
	"slices"
	"sort"
)

// Line has jobs in an order. Most come at its end and leave at its front, which takes constant time. It is cut into
// blocks, so a change in the middle moves few jobs.
type Line struct {
	before func(a, b uint32) bool
	blocks []block // none is empty, unless it is the only one
	len    int

	// GetAt was last in the block seen, which has seenAfter jobs before it. Callers mostly ask for a neighbour next.
	seen, seenAfter int
}

// block is a part of a line.
type block struct {
	mem  []uint32
	from int // the jobs in mem before it have left
}

func (b *block) jobs() []uint32 { return b.mem[b.from:] }

func (b *block) last() uint32 { return b.mem[len(b.mem)-1] }

const (
	blockJobs = 512 // the most jobs in a block
	blockKeep = 32  // a block keeps space for so many, however few it has
)

// New returns an empty line with an order.
func New(before func(a, b uint32) bool) *Line { return &Line{before: before} }

// NewShort is like New, for a line that gets jobs at once. A single allocation holds the line and its first few jobs.
func NewShort(before func(a, b uint32) bool) *Line {
	all := new(struct {
		Line
		first [1]block
		mem   [10]uint32
	})
	all.before, all.blocks, all.first[0].mem = before, all.first[:], all.mem[:0]
	return &all.Line
}

// Len returns the number of jobs.
func (l *Line) Len() int { return l.len }

// Load adds a job, unless it is there.
func (l *Line) Load(h uint32) {
	k, i := l.end()
	if i > 0 && !l.before(l.blocks[k].last(), h) {
		if k, i = l.search(h); l.blocks[k].jobs()[i] == h {
			return
		}
	}
	l.insert(k, i, h)
}

// Append adds a job that the caller knows to be after all others. It does not compare them.
func (l *Line) Append(h uint32) {
	k, i := l.end()
	l.insert(k, i, h)
}

// end returns the block and the position after the last job.
func (l *Line) end() (k, i int) {
	if l.blocks == nil {
		l.blocks = make([]block, 1)
	}
	k = len(l.blocks) - 1
	return k, len(l.blocks[k].jobs())
}

// insert puts a job at position i of block k.
func (l *Line) insert(k, i int, h uint32) {
	if len(l.blocks[k].jobs()) == blockJobs {
		k, i = l.split(k, i)
	}
	b := &l.blocks[k]
	if b.from > 0 && len(b.mem) == cap(b.mem) {
		b.mem, b.from = b.mem[:copy(b.mem, b.jobs())], 0
	}
	b.mem = append(b.mem, h)
	if b.from+i < len(b.mem)-1 {
		jobs := b.jobs()
		copy(jobs[i+1:], jobs[i:])
		jobs[i] = h
	}
	l.count(k, 1)
}

// search returns the block and the position of the first job that is not before h, or of the last job. The line must
// not be empty.
func (l *Line) search(h uint32) (k, i int) {
	k = sort.Search(len(l.blocks)-1, func(k int) bool { return !l.before(l.blocks[k].last(), h) })
	jobs := l.blocks[k].jobs()
	return k, sort.Search(len(jobs)-1, func(i int) bool { return !l.before(jobs[i], h) })
}

// split makes space at position i of the full block k, and returns where that position is then. If jobs come nearly in
// order, the blocks stay nearly full.
func (l *Line) split(k, i int) (int, int) {
	b, cut := &l.blocks[k], blockJobs/2
	if k == len(l.blocks)-1 {
		cut = max(cut, i)
	}
	next := block{mem: append(make([]uint32, 0, blockJobs), b.jobs()[cut:]...)}
	b.mem = b.mem[:b.from+cut]
	l.blocks = slices.Insert(l.blocks, k+1, next)
	if k < l.seen {
		l.seen++
	}
	if i < cut {
		return k, i
	}
	return k + 1, i - cut
}

// count notes that block k has n more jobs.
func (l *Line) count(k, n int) {
	l.len += n
	if k < l.seen {
		l.seenAfter += n
	}
}

// take removes and returns the job at position i of block k.
func (l *Line) take(k, i int) uint32 {
	b := &l.blocks[k]
	h := b.jobs()[i]
	if i == 0 {
		b.from++
	} else {
		b.mem = slices.Delete(b.mem, b.from+i, b.from+i+1)
	}
	l.count(k, -1)
	switch left := len(b.jobs()); {
	case left == 0 && l.len > 0:
		l.dropBlock(k)
	case left < cap(b.mem)/16 && cap(b.mem) > blockKeep:
		b.mem, b.from = slices.Clone(b.jobs()), 0
	}
	return h
}

// dropBlock removes an empty block.
func (l *Line) dropBlock(k int) {
	if k == 0 {
		l.blocks[0], l.blocks = block{}, l.blocks[1:]
	} else {
		l.blocks = slices.Delete(l.blocks, k, k+1)
	}
	if len(l.blocks) == 1 {
		l.blocks = slices.Clone(l.blocks) // frees the space for the blocks of a long line
	}
	if k < l.seen {
		l.seen--
	}
}

// Delete removes a job, if it is there.
func (l *Line) Delete(h uint32) {
	if l.len == 0 {
		return
	}
	if l.blocks[0].jobs()[0] == h {
		l.take(0, 0)
	} else if k, i := l.search(h); l.blocks[k].jobs()[i] == h {
		l.take(k, i)
	}
}

// DeleteFunc removes the jobs for which del is true. It visits all jobs, and compares none.
func (l *Line) DeleteFunc(del func(uint32) bool) {
	kept := Line{before: l.before}
	for h := range l.Scan {
		if !del(h) {
			kept.Append(h)
		}
	}
	*l = kept
}

// Min returns the first job.
func (l *Line) Min() (uint32, bool) {
	if l.len == 0 {
		return 0, false
	}
	return l.blocks[0].jobs()[0], true
}

// PopMin removes and returns the first job.
func (l *Line) PopMin() (uint32, bool) {
	if l.len == 0 {
		return 0, false
	}
	return l.take(0, 0), true
}

// PopMax removes and returns the last job.
func (l *Line) PopMax() (uint32, bool) {
	if l.len == 0 {
		return 0, false
	}
	k := len(l.blocks) - 1
	return l.take(k, len(l.blocks[k].jobs())-1), true
}

// GetAt returns the i-th job.
func (l *Line) GetAt(i int) (uint32, bool) {
	if i < 0 || i >= l.len {
		return 0, false
	}
	jobs, at := l.Around(i)
	return jobs[at], true
}

// Around returns the i-th job, which must exist, with some neighbours: it is jobs[at]. They are valid until the line
// changes. Around walks through the blocks from the nearest place that it knows.
func (l *Line) Around(i int) (jobs []uint32, at int) {
	switch {
	case i < l.seenAfter/2:
		l.seen, l.seenAfter = 0, 0
	case i > (l.seenAfter+l.len)/2:
		l.seen, l.seenAfter = len(l.blocks), l.len
	}
	for i < l.seenAfter {
		l.seen--
		l.seenAfter -= len(l.blocks[l.seen].jobs())
	}
	for i >= l.seenAfter+len(l.blocks[l.seen].jobs()) {
		l.seenAfter += len(l.blocks[l.seen].jobs())
		l.seen++
	}
	return l.blocks[l.seen].jobs(), i - l.seenAfter
}

// Scan calls yield with the jobs, until yield returns false.
func (l *Line) Scan(yield func(uint32) bool) {
	for k := range l.blocks {
		for _, h := range l.blocks[k].jobs() {
			if !yield(h) {
				return
			}
		}
	}
}

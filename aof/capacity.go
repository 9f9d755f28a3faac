package aof

// Every segment keeps some bytes free at its end. sealSpace is for the batches that close and seal it:
// without them the AOF cannot go on in the next segment. dropSpace is for the batches of some Drops: without
// them a full disk would stay full.
const (
	sealSpace = 2 * BatchHeader
	dropSpace = 16 * BatchHeader
)

// capacity returns how many bytes the head and the spares can still take. The caller holds mu.
func (l *Log) capacity() int64 {
	sum := max(0, l.head.free(l.headUsed))
	for _, s := range l.spares {
		sum += max(0, s.free(SegmentHeader))
	}
	return sum
}

// kept returns how much capacity a reservation of this class must leave when space is short. The caller holds
// mu.
func (l *Log) kept(c Class) int64 {
	switch c {
	case Ordinary, FollowUp:
		return l.kept(Urgent) + l.leeway()
	case Urgent:
		return l.keptByUrgent
	}
	return 0
}

// leeway returns the capacity that only urgent reservations and reclaiming may use. Reclaiming wastes some
// bytes at the end of each sealed segment, and half of the leeway is more than that for all of them. So the
// leeway grows with their number, up to what two spares allow. The caller holds mu.
func (l *Log) leeway() int64 {
	return l.opts.SegmentSize/4 + min(int64(len(l.sealed))*segmentOverhead*2, l.opts.SegmentSize/8*3)
}

// segmentOverhead is how many bytes a sealed segment takes beside its records: headers, and the rest of its
// last file system block.
const segmentOverhead = 4 << 10

// free returns how many bytes fit after an offset of the segment. It is negative if the offset is too high.
func (s *segment) free(off int64) int64 { return s.size - sealSpace - dropSpace - off }

// worstCaseSize returns an upper bound for the space that n bytes of records take in a segment. Nobody knows
// yet how many batches they will be in. Records of 16 bytes or more take at most four times their size, and
// fewer than a thousand batches are in flight.
func worstCaseSize(n int64) int64 { return min(4*n, n+64<<10) }

// segmentSizeFor returns the size of a segment that can take n bytes of records in one batch.
func segmentSizeFor(n int64) int64 {
	return (SegmentHeader + batchSize(n) + sealSpace + dropSpace + minSegment - 1) / minSegment * minSegment
}

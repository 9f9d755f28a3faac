package aof

import (
	"cmp"
	"slices"
)

// sortSegments sorts segments by number. If several have the same number, it keeps the one whose file name is
// right.
func sortSegments(all []*damagedSegment) []*damagedSegment {
	named := func(d *damagedSegment) int {
		if d.name == segmentName(d.number) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(all, func(a, b *damagedSegment) int {
		return cmp.Or(cmp.Compare(a.number, b.number), cmp.Compare(named(a), named(b)))
	})
	return slices.CompactFunc(all, func(a, b *damagedSegment) bool { return a.number == b.number })
}

// assignEpochs finds the epoch of each segment with a damaged header. The segments of an epoch have
// consecutive numbers, and the sequence numbers of their batches increase.
func assignEpochs(all []*damagedSegment) []*damagedSegment {
	for i, d := range all {
		if d.header.number != 0 {
			continue
		}
		var before, after *damagedSegment
		for j := i - 1; j >= 0; j-- {
			looksFurther := before == nil || before.firstSeq == 0 && all[j].epoch == before.epoch
			if !looksFurther {
				break
			}
			before = all[j]
		}
		distance := slices.IndexFunc(all[i:], func(o *damagedSegment) bool { return o.header.number != 0 })
		if distance > 0 {
			after = all[i+distance]
		}
		d.epoch = epochBetween(d, before, after, distance)
	}
	return all
}

// epochBetween returns the epoch of a segment d with a damaged header. before is the last segment with
// batches before it. after is the next one with a valid header, which is distance numbers higher. Both may be
// nil.
func epochBetween(d, before, after *damagedSegment, distance int) uint64 {
	switch {
	case after != nil && after.header.previous != 0 && after.number-d.number == uint32(distance) &&
		(d.firstSeq == 0 || after.firstSeq == 0 || d.lastBatch.seq < after.firstSeq):
		return after.epoch
	case before == nil:
		return 0
	case d.firstSeq == 0 || d.firstSeq > before.lastBatch.seq || after != nil:
		return before.epoch
	}
	return before.epoch + 1
}

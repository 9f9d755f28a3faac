package aof

import (
	"cmp"
	"errors"
	"slices"

	"github.com/disqo/disqo/store/unit"
)

// Salvage says what a repair keeps and what is lost.
type Salvage struct {
	Dir string
	// Why the AOF cannot be opened as it is; "" if it is not damaged.
	Why     string
	Torn    bool   // the only damage is a torn end, which Open repairs too
	Epoch   uint64 // the epoch that is kept; 0 if all its headers are damaged
	Partial bool   // no epoch has a complete image, so live records are missing
	Off     bool   // the AOF was switched off, so nothing is kept

	Batches int // batches that are kept
	Records int
	Bytes   int64 // of these records, with their headers

	Damaged []Region
	Missing []string // segments without a file: a name, or two names with "to" between them
	// Batches that are missing between the kept ones. Nobody knows how many are missing at the end.
	Lost uint64

	Files []string // all segments in the directory; the repair moves them
	Aside string   // the subdirectory for them
}

// Region is a damaged part of a segment. Its contents are lost.
type Region struct {
	File   string // name in the directory
	Offset int64  // in bytes
	Length int64  // in bytes; 0 if nothing is lost
	Why    string
}

// salvager reads what is left of a damaged AOF.
type salvager struct {
	reader
	report *Salvage
	chain  []*damagedSegment // the segments to read, in order
}

// findReason uses Scan to find out what is wrong. It returns errors that a repair cannot solve.
func (v *salvager) findReason() error {
	found, err := Scan(v.fs, v.dir, nil)
	s := v.report
	var corrupt *CorruptError
	switch {
	case errors.As(err, &corrupt):
		s.Why = corrupt.Error()
	case err != nil:
		return err
	case found.Torn != nil:
		s.Why = found.Torn.Error()
		s.Torn = true
	default:
		s.Epoch = found.Epoch
		s.Batches = found.Batches
		s.Records = found.Records
		s.Off = found.Off
	}
	return nil
}

// assess finds out what can be read. It visits no batch.
func assess(fs FS, dir string, now unit.Millis) (*salvager, error) {
	v := &salvager{fs: fs, dir: dir, report: &Salvage{Dir: dir}}
	if err := v.findReason(); err != nil || v.report.Why == "" {
		return v, err
	}
	var err error
	if v.report.Aside, err = chooseAside(fs, dir, now); err != nil {
		return v, err
	}
	segments, err := v.readSegments()
	if err != nil {
		return v, err
	}
	v.chooseEpoch(segments)
	return v, nil
}

// chooseEpoch chooses the epoch to keep: the newest one with a complete image. If there is none, it is the
// one with the most records; of equal ones the oldest, because a newer one may be an unfinished repair.
func (v *salvager) chooseEpoch(segments []*damagedSegment) {
	epochs := map[uint64][]*damagedSegment{}
	for _, d := range segments {
		epochs[d.epoch] = append(epochs[d.epoch], d)
	}
	var best []*damagedSegment
	complete := false
	most := -1
	for _, epoch := range sortedKeys(epochs) {
		group := epochs[epoch]
		whole, records := v.weighEpoch(group)
		hasMore := !complete && records > most
		if whole || hasMore {
			best = group
			complete = whole
			most = records
		}
	}
	v.report.Partial = !complete
	if len(best) > 0 {
		v.report.Epoch = best[0].epoch
		v.buildChain(best)
	}
}

// weighEpoch returns whether an epoch has a complete image, and how many records are left.
func (v *salvager) weighEpoch(group []*damagedSegment) (complete bool, records int) {
	for _, d := range group {
		complete = complete || d.image || d.laterImage
		records += d.records
	}
	return complete, records
}

// buildChain lists the segments to read: those that are part of the AOF. It also reports the missing ones.
func (v *salvager) buildChain(group []*damagedSegment) {
	last := lastWithData(group)
	if last == nil {
		return
	}
	first := uint32(0)
	for _, d := range group {
		first = max(first, d.claimedFirst(d == last))
	}
	want := first
	for _, d := range group {
		if d.number < first || d.number > last.number {
			continue
		}
		if want == 0 {
			want = cmp.Or(d.header.previous, d.number)
		}
		v.noteMissing(want, d.number)
		v.chain = append(v.chain, d)
		want = d.number + 1
	}
	v.report.Off = last.lastBatch.flags&FlagOff != 0
	if last.lastBatch.flags&FlagSeal != 0 && group[len(group)-1] == last {
		v.noteMissing(want, want+1)
	}
}

// noteMissing reports that the segments with these numbers are missing: from is included, to is not.
func (v *salvager) noteMissing(from, to uint32) {
	if from >= to {
		return
	}
	name := segmentName(from)
	if to-from > 1 {
		name += " to " + segmentName(to-1)
	}
	v.report.Missing = append(v.report.Missing, name)
}

// lastWithData returns the last segment with data, or nil.
func lastWithData(group []*damagedSegment) *damagedSegment {
	for _, d := range slices.Backward(group) {
		if d.file.hasData {
			return d
		}
	}
	return nil
}

func sortedKeys(m map[uint64][]*damagedSegment) []uint64 {
	keys := make([]uint64, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

// visit reads the chain and completes the report.
func (v *salvager) visit(visit func(payload []byte) error) error {
	s := v.report
	p := batchPlace{off: SegmentHeader, gapAllowed: true}
	for i, d := range v.chain {
		if d.headerDamage != "" {
			s.Damaged = append(s.Damaged, Region{d.name, 0, d.headerDamageSize, d.headerDamage})
		}
		if i == 0 && d.header.number != 0 && d.header.previous == 0 {
			p.gapAllowed = false
		}
		err := v.readBatches(d, &p, func(h *batchHeader, _ int64, payload []byte) error {
			if s.Off {
				return nil
			}
			n, _ := countRecords(payload)
			s.Batches++
			s.Records += n
			s.Bytes += int64(len(payload))
			return visit(payload)
		})
		if err != nil {
			return err
		}
		sealed := d.lastBatch.flags&FlagSeal != 0
		endUnreported := len(d.regions) == 0 || d.regions[len(d.regions)-1].Offset < d.lastEnd
		if i < len(v.chain)-1 && !sealed && endUnreported {
			d.regions = append(d.regions, Region{d.name, d.lastEnd, max(0, d.size-d.lastEnd), "the segment ends without a seal"})
		}
		s.Damaged = append(s.Damaged, d.regions...)
		s.Lost += d.lostBatches
		next := i + 1
		nextIsMissing := next < len(v.chain) && v.chain[next].number != d.number+1
		p = batchPlace{seq: p.seq, off: SegmentHeader, gapAllowed: !sealed || nextIsMissing}
	}
	return nil
}

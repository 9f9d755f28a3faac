package aof

import "slices"

// Scan reads the AOF in a directory and visits its batches in order. It changes nothing and takes no lock. A
// torn end is not an error; the report describes it.
//
// Errors: *CorruptError, *VersionError, errors of the file system, and any error of visit, which ends the
// scan. With an error, the report has what was found before it. Scan uses 1 MiB of memory, or as much as the
// largest batch.
func Scan(fs FS, dir string, visit func(*Batch) error) (*Report, error) {
	v, err := discover(fs, dir)
	defer v.close()
	if err == nil {
		err = v.visit(visit)
	}
	return v.report, err
}

// discover finds the AOF in a directory. It visits no batch.
func discover(fs FS, dir string) (*discovery, error) {
	v := &discovery{fs: fs, dir: dir, report: &Report{Dir: dir}}
	if err := v.readHeaders(); err != nil {
		return v, err
	}
	err := v.findLog()
	v.listStale()
	return v, err
}

// listStale lists the files that are not part of the AOF.
func (v *discovery) listStale() {
	for _, f := range append(slices.Clone(v.files), v.damaged...) {
		unused := !slices.Contains(v.spares, f) && !slices.Contains(v.segments, f)
		if v.report.Empty || unused {
			v.report.Stale = append(v.report.Stale, f.name)
		}
	}
	slices.Sort(v.report.Stale)
}

// visit reads the AOF from its first segment to its head.
func (v *discovery) visit(visit func(*Batch) error) error {
	r := v.report
	if r.Empty || r.Off {
		return nil
	}
	last := v.head.last
	sealedAfterClose := last.flags&FlagSeal != 0 && v.head.previous.flags&FlagClose != 0
	closed := last.flags&FlagClose != 0 || sealedAfterClose
	r.Clean = v.head.damage == "" && closed
	b := &Batch{Total: v.head.validEnd}
	for _, f := range v.segments[:len(v.segments)-1] {
		b.Total += f.size
	}
	seq := uint64(0)
	if v.segments[0].header.previous == 0 {
		seq = 1
	}
	for i, f := range v.segments {
		x, err := v.visitSegment(f, i, seq, b, visit)
		if err != nil {
			return err
		}
		if x.batches > 0 {
			seq = x.last.seq + 1
			r.Always = x.last.flags&FlagAlways != 0
		}
		v.head.last.seq = max(v.head.last.seq, x.last.seq)
		b.Done += f.size
	}
	for _, s := range v.spares {
		r.Segments = append(r.Segments, SegmentInfo{
			Number: s.number, Name: s.name, Epoch: r.Epoch, Created: s.header.created, Size: s.size, Used: min(SegmentHeader, s.size), Spare: true,
		})
		r.Bytes += min(SegmentHeader, s.size)
	}
	return nil
}

// visitSegment reads the i-th segment of the AOF. It reuses b for each batch. b.Done is the size of the
// segments before.
func (v *discovery) visitSegment(f *file, i int, seq uint64, b *Batch, visit func(*Batch) error) (contents, error) {
	before := b.Done
	x, err := v.readSegment(f, seq, func(h *batchHeader, off int64, payload []byte) error {
		b.Segment = f.number
		b.Offset = off
		b.Seq = h.seq
		b.Time = h.time
		b.Flags = h.flags
		b.First = h.first
		b.Synced = int64(h.synced)
		b.Bytes = int64(h.length)
		b.payload = payload
		b.Done = before + off + batchSize(int64(h.length))
		if visit == nil {
			return nil
		}
		return visit(b)
	})
	b.Done = before
	if err != nil {
		return x, err
	}
	r := v.report
	r.Segments = append(r.Segments, SegmentInfo{
		Number: f.number, Name: f.name, Epoch: f.header.epoch, Created: f.header.created, Size: f.size, Used: x.validEnd,
		Batches: x.batches, Records: x.records,
	})
	r.Batches += x.batches
	r.Records += x.records
	r.Bytes += x.validEnd
	later := len(v.segments) - 1 - i
	incomplete := x.damage != "" || x.last.flags&FlagSeal == 0
	switch {
	case later > 0 && incomplete:
		if x.damage == "" {
			x.damage = "the segment ends without a seal"
		}
		return x, v.corruptError(f, &x, later)
	case later == 0 && x.validEnd != v.head.validEnd:
		return x, v.corruptError(f, &x, 0) // the first sequence number does not follow the segment before
	}
	return x, nil
}

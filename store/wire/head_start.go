package wire

// A packet has Job.HeadStart in a place that version 0.4 ignores: in the trailer of its attributes, or without attributes in the name.

// HeadStartSize is the most that a head start adds to a packet, in bytes: a trailer with only this part.
const HeadStartSize = 8 + 1 + 8 + 1

// importedBit is set in the encoded head start of an imported job.
const importedBit = 1 << 62

// JoinHeadStart encodes a head start, and whether it dates an import.
func JoinHeadStart(ns int64, imported bool) int64 {
	if imported {
		return ns | importedBit
	}
	return ns
}

// SplitHeadStart is the inverse of JoinHeadStart.
func SplitHeadStart(encoded int64) (ns int64, imported bool) {
	return encoded &^ importedBit, encoded&importedBit != 0
}

// ImportedAt returns when an import has added the job, in milliseconds of the cluster's time, or 0.
func (j *Job) ImportedAt() int64 {
	if !j.Imported {
		return 0
	}
	return (j.Created + j.HeadStart) / 1e6
}

// packHeadStart must be called when the packet has its job and attributes.
func (p *packet) packHeadStart() {
	p.headStart = JoinHeadStart(p.job.HeadStart, p.job.Imported)
	if p.headStart != 0 && p.attributes == nil {
		p.parts, p.name = p.parts|partName, le.AppendUint64(nil, uint64(p.headStart))
	}
}

// unpackHeadStart returns the head start in a packet that was read.
func (p *packet) unpackHeadStart() int64 {
	if p.attributes == nil && len(p.name) >= 8 {
		return int64(le.Uint64(p.name))
	}
	return p.headStart
}

package wire

import "github.com/disqo/disqo/store/nodeset"

// Coverage is what a node tells its peers so that they can answer for the whole cluster while some node is down; see package
// server/node/absence. It has only tagged fields.
type Coverage struct {
	Node    nodeset.ID // whose report it is: the sender's, or that of a node that is down
	StartID uint64     // of the process that has made it
	Stopped bool       // that process has handed its jobs over, and is about to end

	TakenOver []nodeset.ID // the peers for whose jobs the node answers
	Ended     []nodeset.ID // those of them that it knows not to run

	ByMajority bool // the node confirms no job that makes this report wrong, even if it is cut off

	Counted []nodeset.ID // the peers whose copies the following fields include
	Copies  uint8        // so many nodes hold each confirmed job, unless Scarce has its queue; 0: unknown
	Scarce  []Scarce
	Omitted bool // there are more such queues than Scarce can have
}

// Scarce names a queue in which a node has jobs with fewer copies than usual.
type Scarce struct {
	Queue  string
	Copies uint8 // of such a job, that of the node included
	Ended  bool  // these jobs are not delivered again: they are finished, or at-most-once jobs that a consumer has got
}

// Append appends the encoding. A Scarce is: copies 1 | ended 1 | queue.
func (m *Coverage) Append(dst []byte) []byte {
	f := tagged(dst).withBytes(tagNode, m.Node[:]).withNumber(tagStartID, m.StartID)
	f = f.withFlag(tagStopped, m.Stopped).withFlag(tagOmitted, m.Omitted)
	for i := range m.TakenOver {
		f = f.withBytes(tagTakenOver, m.TakenOver[i][:])
	}
	for i := range m.Ended {
		f = f.withBytes(tagEnded, m.Ended[i][:])
	}
	for i := range m.Counted {
		f = f.withBytes(tagCounted, m.Counted[i][:])
	}
	f = f.withNumber(tagCopies, uint64(m.Copies)).withFlag(tagByMajority, m.ByMajority)
	for _, s := range m.Scarce {
		f = f.withBytes(tagScarce, append([]byte{s.Copies, bit(s.Ended, 1)}, s.Queue...))
	}
	return f
}

// DecodeCoverage reads a COVERAGE. The result does not alias src.
func DecodeCoverage(src []byte) (*Coverage, error) {
	m := new(Coverage)
	for rest := tagged(src); len(rest) > 0; {
		t, value, next, ok := rest.cut()
		isID := t == tagNode || t == tagTakenOver || t == tagEnded || t == tagCounted
		switch {
		case !ok, isID && len(value) != len(nodeset.ID{}), t == tagScarce && len(value) < 2:
			return nil, Corrupt("COVERAGE: the field %d is cut off", rest[0])
		case t == tagNode:
			m.Node = nodeset.ID(value)
		case t == tagTakenOver:
			m.TakenOver = append(m.TakenOver, nodeset.ID(value))
		case t == tagEnded:
			m.Ended = append(m.Ended, nodeset.ID(value))
		case t == tagCounted:
			m.Counted = append(m.Counted, nodeset.ID(value))
		case t == tagScarce:
			m.Scarce = append(m.Scarce, Scarce{Queue: string(value[2:]), Copies: value[0], Ended: value[1] != 0})
		}
		rest = next
	}
	f := tagged(src)
	m.StartID = f.number(tagStartID, 1<<64-1)
	m.Stopped = f.flag(tagStopped)
	m.Omitted = f.flag(tagOmitted)
	m.Copies = uint8(f.number(tagCopies, 1<<8-1))
	m.ByMajority = f.flag(tagByMajority)
	return m, nil
}

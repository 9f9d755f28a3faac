package wire

import "github.com/disqo/disqo/store/jobid"

// Returned names held jobs that have come back because the connection of their consumer has ended. Bytes at its end are ignored.
type Returned []jobid.ID

// Append appends the encoding: jobs 4, each with id 24.
func (m Returned) Append(dst []byte) []byte {
	dst = le.AppendUint32(dst, uint32(len(m)))
	for i := range m {
		dst = append(dst, m[i][:]...)
	}
	return dst
}

// DecodeReturned reads what Append has written.
func DecodeReturned(b []byte) (m Returned, err error) {
	r := reader{rest: b}
	for n := r.uint32(); n > 0 && r.err == nil; n-- {
		m = append(m, r.id())
	}
	if r.err != nil {
		return nil, Corrupt("RETURNED: %s", r.err)
	}
	return m, nil
}

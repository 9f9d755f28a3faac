package disqueaof

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// IDLen is the length of a job ID in bytes.
const IDLen = 40

// ID is a job ID as text: D-ffffffff-AAAAAAAAAAAAAAAAAAAAAAAA-05a1.
type ID [IDLen]byte

// String returns the ID as a string.
func (id ID) String() string { return string(id[:]) }

// State is the state of a job, with Disque's numbers.
type State uint8

const (
	WaitRepl State = iota // not yet copied to enough nodes
	Active                // delayed, or delivered and not acknowledged
	Queued
	Acked
)

// String returns the name that SHOW uses for the state.
func (s State) String() string { return [...]string{"wait-repl", "active", "queued", "acked"}[s] }

// Job is a job at the time when Disque wrote it. Later changes are not in the file.
type Job struct {
	ID         ID
	State      State
	Delivered  bool   // at least once, by the node that wrote the file
	Replicate  uint16 // how many nodes should have the job
	Expires    int64  // Unix seconds
	Created    uint64 // Unix milliseconds * 1,000,000 + a sequence number; jobs of a queue are ordered by it
	Delay      uint32 // seconds after its creation
	Retry      uint32 // seconds; 0 = deliver at most once
	Nacks      uint16
	Deliveries uint16 // additional deliveries that Disque counted; there may have been more
	Queue      []byte // any bytes; may be empty
	Body       []byte
}

// The layout of a serialized job, little-endian. First the fields at fixed offsets, then the queue, the body and the
// node IDs. Each of those three begins with a length or count of 4 bytes.
const (
	atLength  = 0 // bytes after this field
	atID      = 4
	atState   = 44 // low 4 bits; the high 4 bits count garbage collection attempts
	atFlags   = 45
	atRepl    = 46
	atExpires = 48
	atCreated = 52
	atDelay   = 60
	atRetry   = 64
	atNacks   = 68
	atDeliver = 70
	atQueue   = 72

	nodeIDLen     = 40
	flagDelivered = 4
)

var (
	errShort    = errors.New("the job is shorter than its fields say")
	errLength   = errors.New("the job has another length than it says")
	errBadID    = errors.New("the job's id is none")
	errBadState = errors.New("the job has no state that Disque knows")
)

// ParseJob reads a serialized job. Queue and Body alias b.
func ParseJob(b []byte) (*Job, error) {
	if len(b) < atQueue {
		return nil, fmt.Errorf("%w: %d bytes", errShort, len(b))
	}
	le := binary.LittleEndian
	if n := int64(le.Uint32(b[atLength:])); n != int64(len(b)-atID) {
		return nil, fmt.Errorf("%w: %d bytes follow, not %d", errLength, len(b)-atID, n)
	}
	j := &Job{
		State:      State(b[atState] & 0xf),
		Delivered:  b[atFlags]&flagDelivered != 0,
		Replicate:  le.Uint16(b[atRepl:]),
		Expires:    int64(le.Uint32(b[atExpires:])),
		Created:    le.Uint64(b[atCreated:]),
		Delay:      le.Uint32(b[atDelay:]),
		Retry:      le.Uint32(b[atRetry:]),
		Nacks:      le.Uint16(b[atNacks:]),
		Deliveries: le.Uint16(b[atDeliver:]),
	}
	var err error
	if j.ID, err = parseID(b[atID:atState]); err != nil {
		return nil, err
	}
	if j.State > Acked {
		return nil, fmt.Errorf("%w: %d", errBadState, j.State)
	}
	rest := b[atQueue:]
	if j.Queue, rest, err = cutField(rest, 1); err != nil {
		return nil, fmt.Errorf("queue: %w", err)
	}
	if j.Body, rest, err = cutField(rest, 1); err != nil {
		return nil, fmt.Errorf("body: %w", err)
	}
	if _, rest, err = cutField(rest, nodeIDLen); err != nil {
		return nil, fmt.Errorf("ids of nodes: %w", err)
	}
	if len(rest) > 0 {
		return nil, fmt.Errorf("%w: %d bytes too many", errLength, len(rest))
	}
	return j, nil
}

// cutField reads a count n of 4 bytes and n items of size bytes from b. It returns the items and what follows them.
func cutField(b []byte, size int64) (items, rest []byte, err error) {
	if len(b) < 4 {
		return nil, nil, errShort
	}
	n := int64(binary.LittleEndian.Uint32(b)) * size
	b = b[4:]
	if n > int64(len(b)) {
		return nil, nil, fmt.Errorf("%w: %d bytes of %d", errShort, len(b), n)
	}
	return b[:n:n], b[n:], nil
}

// parseID checks an ID like Disque does: only its length and the positions of the dashes.
func parseID(b []byte) (id ID, err error) {
	if len(b) != IDLen || b[0] != 'D' || b[1] != '-' || b[10] != '-' || b[35] != '-' {
		return id, fmt.Errorf("%w: %.60q", errBadID, b)
	}
	return ID(b), nil
}

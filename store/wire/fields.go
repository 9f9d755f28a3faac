package wire

import (
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// MaxNodes is how many nodes a message or record names at most. No cluster has more.
const MaxNodes = 1 << 12

// AppendSet appends the number of nodes, and their ids.
func AppendSet(dst []byte, s nodeset.Set, index nodeset.Index) []byte {
	left := min(s.Len(), MaxNodes)
	dst = le.AppendUint16(dst, uint16(left))
	s.Each(func(n nodeset.Node) bool {
		if left == 0 {
			return false
		}
		left--
		id := index.ID(n)
		dst = append(dst, id[:]...)
		return true
	})
	return dst
}

// CutSet reads a set from the front of src and returns what follows it. It leaves out nodes for which the index has no
// number.
func CutSet(src []byte, index nodeset.Index) (s nodeset.Set, rest []byte, err error) {
	if len(src) < 2 {
		return s, nil, Corrupt("a set of nodes is cut short")
	}
	n := int(le.Uint16(src))
	src = src[2:]
	if n > MaxNodes || len(src) < n*len(nodeset.ID{}) {
		return s, nil, Corrupt("%d nodes in %d bytes", n, len(src))
	}
	numbers := make([]nodeset.Node, 0, 8)
	for range n {
		if number, ok := index.Number(nodeset.ID(src)); ok {
			numbers = append(numbers, number)
		}
		src = src[len(nodeset.ID{}):]
	}
	return nodeset.Of(numbers...), src, nil
}

// Attributes are what only some jobs have: a priority, a limit of tries, a back-off, KEEP, a group, and a history of
// death. Records, messages and views have them in this form.
type Attributes struct {
	Priority                 uint32 // lower is more urgent
	BackoffFirst, BackoffMax uint32 // seconds; BackoffFirst 0: there is no back-off
	Generation               uint32 // how often the job died or was put back; odd: it is dead
	MaxTries                 uint16 // failed deliveries after which the job dies; 0: no limit
	Tries                    uint16 // failed deliveries since the job was added or put back, if it had attributes then
	PriorityChanges          uint16 // how often the priority was changed
	BackingOff               bool   // the job waits after a failed delivery
	WaitsElsewhere           bool   // it does so at another node
	RestsGroup               bool   // and its group waits with it
	LeaseCounted             bool   // only in records: a consumer has the job, but Tries includes that delivery already
	Scored                   bool   // the job is a member of a sorted set
	Reason                   []byte // the beginning of what the consumer said about the last failure; see Failure
	Expired                  bool   // Reason is ExpiredReason because the TTL has ended, and not because a consumer said so
	WithoutReason            bool   // Reason and Expired are not included: a node that knows them keeps them

	// The extension.
	Keep   uint32      // seconds for which the job is kept after it has ended
	DiedAt unit.Millis // of a dead job: milliseconds since the epoch; 0: not known

	// Revision is that of the body at the node that has these attributes; see Revised. The AOF has it in a note.
	Revision uint64

	Yield Yield // the AOF has it in a note

	History *History // nil unless the job is tracked; the AOF has it in a note
	Score   float64  // of a member. It never changes, and the AOF has it in a note

	// Group is the key of the job's group. It never changes, so only messages and records with the whole job have it.
	Group []byte
}

// MaxGroup is the maximum length of the key of a group, in bytes.
const MaxGroup = 512

// The encoding of attributes, little-endian:
//
//	priority 4 | first back-off 4 | longest back-off 4 | generation 4 |
//	max tries 2 | tries 2 | priority changes 2 | flags 1 | reason length 2 | reason
//
// The reason length noReason says that the reason is not included. The data of version 0.5 say Expired only by ExpiredReason. So the
// encoding marks the opposite case: a consumer's reason with that text.
const (
	// AttributesSize is the size of the encoding without the reason.
	AttributesSize = 4*4 + 3*2 + 1 + 2
	noReason       = 1<<16 - 1

	encodedBackingOff     = 1 << 0
	encodedWaitsElsewhere = 1 << 1
	encodedRestsGroup     = 1 << 2
	encodedLeaseCounted   = 1 << 3
	encodedTrailer        = 1 << 4 // only in packets; see trailer.go
	encodedMimicsExpiry   = 1 << 5 // only in records; packets have tagMimicsExpiry

	attributeFlagsAt = 4*4 + 3*2
)

// AppendAttributes appends the encoding of attributes.
func AppendAttributes(dst []byte, a *Attributes) []byte {
	for _, n := range [...]uint32{a.Priority, a.BackoffFirst, a.BackoffMax, a.Generation} {
		dst = le.AppendUint32(dst, n)
	}
	for _, n := range [...]uint16{a.MaxTries, a.Tries, a.PriorityChanges} {
		dst = le.AppendUint16(dst, n)
	}
	dst = append(dst, bit(a.BackingOff, encodedBackingOff)|bit(a.WaitsElsewhere, encodedWaitsElsewhere)|bit(a.RestsGroup, encodedRestsGroup)|
		bit(a.LeaseCounted, encodedLeaseCounted)|bit(a.hasTrailer(), encodedTrailer)|bit(a.mimicsExpiry(), encodedMimicsExpiry))
	if a.WithoutReason {
		return le.AppendUint16(dst, noReason)
	}
	dst = le.AppendUint16(dst, uint16(len(a.Reason)))
	return append(dst, a.Reason...)
}

// CutAttributes reads attributes from the front of src and returns what follows them. The reason aliases src.
func CutAttributes(src []byte) (a *Attributes, rest []byte, err error) {
	if len(src) < AttributesSize {
		return nil, nil, Corrupt("attributes of a job in %d bytes", len(src))
	}
	a = &Attributes{}
	for i, n := range [...]*uint32{&a.Priority, &a.BackoffFirst, &a.BackoffMax, &a.Generation} {
		*n = le.Uint32(src[4*i:])
	}
	for i, n := range [...]*uint16{&a.MaxTries, &a.Tries, &a.PriorityChanges} {
		*n = le.Uint16(src[16+2*i:])
	}
	flags := src[attributeFlagsAt]
	a.BackingOff = flags&encodedBackingOff != 0
	a.WaitsElsewhere = flags&encodedWaitsElsewhere != 0
	a.RestsGroup = flags&encodedRestsGroup != 0
	a.LeaseCounted = flags&encodedLeaseCounted != 0
	n := int(le.Uint16(src[23:]))
	src = src[AttributesSize:]
	switch {
	case n == noReason:
		a.WithoutReason = true
		return a, src, a.validate()
	case n > MaxReason || n > len(src):
		return nil, nil, Corrupt("a reason of %d bytes in %d", n, len(src))
	}
	a.Reason = src[:n]
	a.Expired = a.saysExpired() && flags&encodedMimicsExpiry == 0
	return a, src[n:], a.validate()
}

// OmitReason makes the attributes leave the reason of their receiver alone.
func (a *Attributes) OmitReason() {
	a.Reason = nil
	a.Expired = false
	a.WithoutReason = true
}

func (a *Attributes) saysExpired() bool { return string(a.Reason) == ExpiredReason }

// mimicsExpiry reports whether a consumer has given ExpiredReason as its own reason.
func (a *Attributes) mimicsExpiry() bool { return a.saysExpired() && !a.Expired }

// ExtensionSize is the size of the attributes that version 0.2 does not know: keep 4 | died at 8. Messages and records have
// them in places that it ignores.
const ExtensionSize = 4 + 8

// Extended reports whether the attributes need their extension.
func (a *Attributes) Extended() bool { return a.Keep != 0 || a.DiedAt != 0 }

// AppendExtension appends the extension of attributes.
func AppendExtension(dst []byte, a *Attributes) []byte {
	return le.AppendUint64(le.AppendUint32(dst, a.Keep), uint64(a.DiedAt))
}

// ReadExtension reads the extension from the front of src, if that is long enough to have one.
func (a *Attributes) ReadExtension(src []byte) error {
	if len(src) < ExtensionSize {
		return nil
	}
	a.Keep = le.Uint32(src)
	a.DiedAt = unit.Millis(le.Uint64(src[4:]))
	if !ValidTime(a.DiedAt) {
		return Corrupt("a job that died at %d", a.DiedAt)
	}
	return nil
}

// SetGroup sets the key of the group, which aliases key.
func (a *Attributes) SetGroup(key []byte) error {
	if len(key) > MaxGroup {
		return Corrupt("the key of a group has %d bytes", len(key))
	}
	if len(key) > 0 {
		a.Group = key
	}
	return nil
}

// validate refuses what no node writes.
func (a *Attributes) validate() error {
	if (a.BackoffFirst == 0) != (a.BackoffMax == 0) || a.BackoffMax < a.BackoffFirst {
		return Corrupt("a back-off from %d to %d seconds", a.BackoffFirst, a.BackoffMax)
	}
	return nil
}

// DefaultPriority is the priority of jobs whose producer gives none.
const DefaultPriority = 1024

// Plain reports whether these are the attributes of a job without any.
func (a *Attributes) Plain() bool {
	return a.Priority == DefaultPriority && a.BackoffFirst|a.BackoffMax|a.Generation == 0 &&
		a.MaxTries|a.Tries|a.PriorityChanges == 0 && !a.BackingOff && len(a.Reason)+len(a.Group) == 0 && !a.Extended()
}

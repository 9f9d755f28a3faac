// Package nodeset has sets of nodes that are small enough for each job to have one.
package nodeset

import (
	"math/bits"
	"slices"
)

// ID is the id of a node.
type ID [20]byte

// Self is the number of this node.
const Self = 0

// Index gives each node of the cluster a number, so that a job can name its holders in a few bits. This node has
// the number Self. The numbers are valid in this process only: messages and records have ids. The methods are safe for
// concurrent use. They are called under the lock of a shard and must not block.
type Index interface {
	// Number returns the number of a node, a new one if it has none. It returns false if there are too many nodes.
	Number(id ID) (uint16, bool)
	// ID returns the node with a number.
	ID(number uint16) ID
}

// Set is a set of nodes by number. The zero value is empty. Its exported methods do not change it.
type Set struct {
	low  uint64   // numbers below 64
	high []uint16 // the others, ascending; sets share this memory, so it never changes
}

const setLow = 64

// Of returns the set of these nodes.
func Of(numbers ...uint16) (s Set) {
	for _, n := range numbers {
		s.add(n)
	}
	if len(s.high) > 1 {
		s.order()
	}
	return s
}

// add adds a node to a set that is being built. Call order after the last one.
func (s *Set) add(n uint16) {
	if n < setLow {
		s.low |= 1 << n
	} else {
		s.high = append(s.high, n)
	}
}

func (s *Set) order() {
	slices.Sort(s.high)
	s.high = slices.Compact(s.high)
}

// Has reports whether n is in the set.
func (s Set) Has(n uint16) bool {
	if n < setLow {
		return s.low>>n&1 != 0
	}
	_, ok := slices.BinarySearch(s.high, n)
	return ok
}

// With returns the set with n.
func (s Set) With(n uint16) Set {
	if n < setLow {
		s.low |= 1 << n
		return s
	}
	if i, ok := slices.BinarySearch(s.high, n); !ok {
		s.high = slices.Insert(slices.Clone(s.high), i, n)
	}
	return s
}

// Without returns the set without n.
func (s Set) Without(n uint16) Set {
	if n < setLow {
		s.low &^= 1 << n
		return s
	}
	if i, ok := slices.BinarySearch(s.high, n); ok {
		s.high = slices.Delete(slices.Clone(s.high), i, i+1)
	}
	return s
}

// Or returns the nodes that are in s or o.
func (s Set) Or(o Set) Set {
	s.low |= o.low
	switch {
	case len(s.high) == 0:
		s.high = o.high
	case len(o.high) > 0:
		s.high = slices.Concat(s.high, o.high)
		s.order()
	}
	return s
}

// Minus returns the nodes that are in s and not in o.
func (s Set) Minus(o Set) Set {
	s.low &^= o.low
	if len(s.high) > 0 && len(o.high) > 0 {
		s.high = slices.DeleteFunc(slices.Clone(s.high), o.Has)
	}
	return s
}

// And returns the nodes that are in s and o.
func (s Set) And(o Set) Set { return s.Minus(s.Minus(o)) }

// Empty reports whether the set is empty.
func (s Set) Empty() bool { return s.low == 0 && len(s.high) == 0 }

// Len returns the number of nodes.
func (s Set) Len() int { return bits.OnesCount64(s.low) + len(s.high) }

// In reports whether all nodes of s are in o.
func (s Set) In(o Set) bool {
	if s.low&^o.low != 0 || len(s.high) > len(o.high) {
		return false
	}
	rest := o.high
	for _, n := range s.high {
		for len(rest) > 0 && rest[0] < n {
			rest = rest[1:]
		}
		if len(rest) == 0 || rest[0] != n {
			return false
		}
	}
	return true
}

// Each calls yield with each node in ascending order, until yield returns false.
func (s Set) Each(yield func(uint16) bool) {
	for low := s.low; low != 0; low &= low - 1 {
		if !yield(uint16(bits.TrailingZeros64(low))) {
			return
		}
	}
	for _, n := range s.high {
		if !yield(n) {
			return
		}
	}
}

// At returns the i-th node. The set must have that many.
func (s Set) At(i int) (found uint16) {
	s.Each(func(n uint16) bool {
		found = n
		i--
		return i >= 0
	})
	return found
}

// Parts returns the numbers below 64 as bits, and the others in ascending order. The caller must not change high.
func (s Set) Parts() (low uint64, high []uint16) { return s.low, s.high }

// FromParts is the reverse of Parts.
func FromParts(low uint64, high []uint16) Set { return Set{low, high} }

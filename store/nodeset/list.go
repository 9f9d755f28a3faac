package nodeset

import "slices"

// List is an Index that numbers nodes in the order in which it sees them.
type List []ID

// Number implements Index.
func (l *List) Number(id ID) (uint16, bool) {
	if i := slices.Index(*l, id); i >= 0 {
		return uint16(i), true
	}
	*l = append(*l, id)
	return uint16(len(*l) - 1), true
}

// ID implements Index.
func (l *List) ID(number uint16) ID { return (*l)[number] }

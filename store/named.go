package store

import "github.com/tidwall/btree"

// named is a table in the order of its names. It may have hundreds of thousands of entries, so whatever concerns all of
// them goes in steps, with a cursor. The order is the same in each run of a simulation. The zero value is empty.
type named[T any] struct{ btree.Map[string, *T] }

// namedCost is what an entry takes in the tree, in bytes. A node of the tree is half full at worst.
const namedCost = 48

// find returns an entry, or nil.
func (t *named[T]) find(name string) *T {
	v, _ := t.Get(name)
	return v
}

// cursor is a position in a named table. The zero value is its beginning. A walk finds each entry that is there from its
// first step to its last.
type cursor struct {
	from string // the next name is this one, or a greater one
	done bool
}

// stepSize is how many entries one step of a walk visits at most.
const stepSize = 512

// step calls visit with the next entries, and reports whether the walk is over. visit may change the table. If it
// returns false, the step ends, and the next one begins with the same entry.
func (t *named[T]) step(c *cursor, visit func(name string, v *T) bool) (done bool) {
	for n := stepSize; !c.done; n-- {
		var entry *T
		t.Ascend(c.from, func(name string, v *T) bool {
			c.from, entry = name, v
			return false
		})
		switch {
		case entry == nil:
			*c = cursor{done: true}
		case n == 0 || !visit(c.from, entry):
			return false
		default:
			c.from += "\x00"
		}
	}
	return true
}

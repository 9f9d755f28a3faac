// Package named has tables that can be walked in small steps while they change.
package named

import "github.com/tidwall/btree"

// Table is a table in the order of its names. It may have hundreds of thousands of entries, so whatever concerns all of
// them goes in steps, with a cursor. The order is the same in each run of a simulation. The zero value is empty.
type Table[T any] struct{ btree.Map[string, *T] }

// EntryCost is what an entry takes in the tree, in bytes. A node of the tree is half full at worst.
const EntryCost = 48

// Find returns an entry, or nil.
func (t *Table[T]) Find(name string) *T {
	v, _ := t.Get(name)
	return v
}

// Cursor is a position in a Table. The zero value is its beginning. A walk finds each entry that is there from its
// first step to its last.
type Cursor struct {
	from string // the next name is this one, or a greater one
	done bool
}

// Done reports whether the walk is over.
func (c *Cursor) Done() bool { return c.done }

// StepSize is how many entries one step of a walk visits at most.
const StepSize = 512

// Step calls visit with the next entries, and reports whether the walk is over. visit may change the table. If it
// returns false, the step ends, and the next one begins with the same entry.
func (t *Table[T]) Step(c *Cursor, visit func(name string, v *T) bool) (done bool) {
	for n := StepSize; !c.done; n-- {
		var entry *T
		t.Ascend(c.from, func(name string, v *T) bool {
			c.from, entry = name, v
			return false
		})
		switch {
		case entry == nil:
			*c = Cursor{done: true}
		case n == 0 || !visit(c.from, entry):
			return false
		default:
			c.from += "\x00"
		}
	}
	return true
}

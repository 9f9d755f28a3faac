// Package named has tables that can be walked in small steps while they change.
package named

import "unsafe"

// Table is a table in the order of its names. It may have hundreds of thousands of entries, so whatever concerns all of
// them goes in steps, with a cursor. The order is the same in each run of a simulation. The zero value is empty.
type Table[T any] struct{ entries }

// EntryCost is what an entry takes in the tree, in bytes. A node of the tree is half full at worst.
const EntryCost = 48

// Find returns an entry, or nil.
func (t *Table[T]) Find(name string) *T { return (*T)(t.get(name)) }

// Get is Find, and reports whether there is an entry.
func (t *Table[T]) Get(name string) (*T, bool) { return typed[T](t.get(name)) }

// Set adds an entry, which must not be nil. It returns the one that it has replaced.
func (t *Table[T]) Set(name string, v *T) (*T, bool) { return typed[T](t.set(name, unsafe.Pointer(v))) }

// Delete removes an entry, and returns it.
func (t *Table[T]) Delete(name string) (*T, bool) { return typed[T](t.delete(name)) }

func typed[T any](v unsafe.Pointer) (*T, bool) { return (*T)(v), v != nil }

// Ascend calls yield with the entries from a name on, until it returns false. yield must not change the table.
func (t *Table[T]) Ascend(from string, yield func(string, *T) bool) {
	t.ascend(from, func(name string, v unsafe.Pointer) bool { return yield(name, (*T)(v)) })
}

// Scan is Ascend for all entries.
func (t *Table[T]) Scan(yield func(string, *T) bool) { t.Ascend("", yield) }

// Min returns the first entry.
func (t *Table[T]) Min() (name string, v *T, ok bool) {
	t.ascend("", func(first string, entry unsafe.Pointer) bool {
		name, v = first, (*T)(entry)
		return false
	})
	return name, v, v != nil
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

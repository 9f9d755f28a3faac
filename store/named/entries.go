package named

import (
	"unsafe"

	"github.com/tidwall/btree"
)

// entries is a Table without its type. Go compiles all methods of a generic type again in each package that can reach it through a
// field or an inlined call. So only these methods name the B-tree. An interface would move each name that is looked up to the heap.
type entries struct {
	tree any // *byName; nil until there is an entry
	len  int
}

type byName = btree.Map[string, unsafe.Pointer]

//go:noinline
func (e *entries) get(name string) (v unsafe.Pointer) {
	if e.len > 0 {
		v, _ = e.tree.(*byName).Get(name)
	}
	return v
}

//go:noinline
func (e *entries) set(name string, v unsafe.Pointer) (old unsafe.Pointer) {
	if e.tree == nil {
		e.tree = &byName{}
	}
	if old, _ = e.tree.(*byName).Set(name, v); old == nil {
		e.len++
	}
	return old
}

//go:noinline
func (e *entries) delete(name string) (old unsafe.Pointer) {
	if e.len == 0 {
		return nil
	}
	if old, _ = e.tree.(*byName).Delete(name); old != nil {
		e.len--
	}
	return old
}

//go:noinline
func (e *entries) ascend(from string, yield func(string, unsafe.Pointer) bool) {
	if e.len > 0 {
		e.tree.(*byName).Ascend(from, yield)
	}
}

// Len returns the number of entries.
func (e *entries) Len() int { return e.len }

// Keys returns all names in order.
func (e *entries) Keys() []string {
	names := make([]string, 0, e.len)
	e.ascend("", func(name string, _ unsafe.Pointer) bool {
		names = append(names, name)
		return true
	})
	return names
}

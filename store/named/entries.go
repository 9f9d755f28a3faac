package named

import (
	"github.com/tidwall/btree"
)

// entries is a Table without its type. Go compiles all methods of a generic type again in each package that can reach it through a
// field or an inlined call. So only these methods name the B-tree. An interface would move each name that is looked up to the heap.
type entries struct {
	tree any // *byName; nil until there is an entry
	len  int
}

type byName = btree.Map[string, any]

//go:noinline
func (e *entries) get(name string) (v any) {
	if e.len > 0 {
		v, _ = e.tree.(*byName).Get(name)
	}
	return v
}

//go:noinline
func (e *entries) set(name string, v any) (old any) {
	if e.tree == nil {
		e.tree = &byName{}
	}
	old, _ = e.tree.(*byName).Set(name, v)
	if old == nil {
		e.len++
	}
	return old
}

//go:noinline
func (e *entries) delete(name string) (old any) {
	if e.len == 0 {
		return nil
	}
	old, _ = e.tree.(*byName).Delete(name)
	if old != nil {
		e.len--
	}
	return old
}

//go:noinline
func (e *entries) ascend(from string, yield func(string, any) bool) {
	if e.len > 0 {
		e.tree.(*byName).Ascend(from, yield)
	}
}

// Len returns the number of entries.
func (e *entries) Len() int { return e.len }

// Keys returns all names in order.
func (e *entries) Keys() []string {
	names := make([]string, 0, e.len)
	e.ascend("", func(name string, _ any) bool {
		names = append(names, name)
		return true
	})
	return names
}

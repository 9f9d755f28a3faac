// Package tree puts the store's B-trees behind an interface. Go compiles all methods of a generic type again in each package that
// can reach it through a field, and that would be most of the work for each package of the server.
package tree

import "github.com/tidwall/btree"

// Of has the methods of btree.BTreeG that the store uses.
type Of[T any] interface {
	Len() int
	Get(key T) (T, bool)
	GetAt(rank int) (T, bool)
	Min() (T, bool)
	Scan(yield func(T) bool)
	Ascend(from T, yield func(T) bool)
	Set(item T) (replaced T, ok bool)
	Load(item T) (replaced T, ok bool)
	Delete(key T) (T, bool)
	PopMin() (T, bool)
}

// New returns an empty tree. It is not safe for concurrent use.
func New[T any](less func(a, b T) bool) Of[T] {
	return btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})
}

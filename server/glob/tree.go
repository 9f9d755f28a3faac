package glob

import (
	"slices"
	"strings"
)

// Tree maps strings to values, and finds them by their prefixes. It is a radix tree that never changes: With copies only
// the path to its key. So any number of goroutines may read it without a lock. A nil Tree is empty.
type Tree[V any] struct {
	label    string // the part of the keys that follows the labels of the ancestors
	value    *V     // of the key that ends here, or nil
	children []*Tree[V]
}

// child returns the child whose label begins with c, or nil, and its place in the order of the children.
func (t *Tree[V]) child(c byte) (*Tree[V], int) {
	for i, child := range t.children {
		if child.label[0] == c {
			return child, i
		} else if child.label[0] > c {
			return nil, i
		}
	}
	return nil, len(t.children)
}

// Get returns the value of a key, or nil.
func (t *Tree[V]) Get(key []byte) *V {
	for ; t.begins(key); t, _ = t.child(key[0]) {
		if key = key[len(t.label):]; len(key) == 0 {
			return t.value
		}
	}
	return nil
}

// begins reports whether there is a node, and key begins with its label.
func (t *Tree[V]) begins(key []byte) bool {
	return t != nil && len(key) >= len(t.label) && string(key[:len(t.label)]) == t.label
}

// With returns a tree in which a key has a value. If that is nil, the tree lacks the key.
func (t *Tree[V]) With(key string, value *V) *Tree[V] {
	if t == nil {
		return (&Tree[V]{label: key, value: value}).compact()
	}
	common := 0
	for common < min(len(key), len(t.label)) && key[common] == t.label[common] {
		common++
	}
	// The label is copied, so that it does not keep a long key alive after that was removed.
	next := &Tree[V]{strings.Clone(key[:common]), t.value, slices.Clone(t.children)}
	if common < len(t.label) {
		next.value, next.children = nil, []*Tree[V]{{t.label[common:], t.value, t.children}}
	}
	if common == len(key) {
		next.value = value
		return next.compact()
	}
	child, at := next.child(key[common])
	if child != nil {
		next.children = slices.Delete(next.children, at, at+1)
	}
	if child = child.With(key[common:], value); child != nil {
		next.children = slices.Insert(next.children, at, child)
	}
	return next.compact()
}

// compact leaves out a node that has neither a value nor a branch.
func (t *Tree[V]) compact() *Tree[V] {
	switch {
	case t.value != nil || len(t.children) > 1:
		return t
	case len(t.children) == 0:
		return nil
	}
	only := t.children[0]
	return &Tree[V]{t.label + only.label, only.value, only.children}
}

// Below calls visit with the values of the keys that begin with a prefix, in the order of the keys.
func (t *Tree[V]) Below(prefix string, visit func(*V)) {
	switch {
	case t == nil:
	case strings.HasPrefix(t.label, prefix):
		if t.value != nil {
			visit(t.value)
		}
		for _, child := range t.children {
			child.Below("", visit)
		}
	case strings.HasPrefix(prefix, t.label):
		child, _ := t.child(prefix[len(t.label)])
		child.Below(prefix[len(t.label):], visit)
	}
}

// above calls visit with the values of the keys that a name begins with.
func (t *Tree[V]) above(name []byte, visit func(*V)) {
	for ; t.begins(name); t, _ = t.child(name[0]) {
		if t.value != nil {
			visit(t.value)
		}
		if name = name[len(t.label):]; len(name) == 0 {
			return
		}
	}
}

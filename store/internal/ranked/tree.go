package ranked

import (
	"slices"
	"sort"
)

// Entry is the place of a job. Its key must not be NaN.
type Entry struct {
	Key float64
	Job uint32
}

// Tree is a B+ tree in which each node knows how many entries are below it. It is not safe for concurrent use.
type Tree struct {
	root node
	tie  func(a, b uint32) int
}

// node is a leaf if it has no children. Otherwise it has the last entry of each child, so it never names a job that has left the tree.
type node struct {
	entries  []Entry
	children []node
	size     int // entries in its leaves
}

// A node is split when it has splitAt entries, and joins a neighbour when it has fewer than joinBelow.
const (
	splitAt   = 64
	joinBelow = 20
)

// New returns an empty tree. tie compares two jobs with the same key. If it returns 0, their entries are equal.
func New(tie func(a, b uint32) int) Tree { return Tree{tie: tie} }

// Len returns the number of entries.
func (t *Tree) Len() int { return t.root.size }

// stride is how many entries fit a cache line.
const stride = 4

// search returns the position of the first entry of a node that is not before e. It scans the keys, because then the processor loads
// several cache lines at a time. Ties cost more, so it bisects those.
func (t *Tree) search(n *node, e Entry) (i int, equal bool) {
	entries := n.entries
	for i+stride < len(entries) && entries[i+stride].Key < e.Key {
		i += stride
	}
	for i < len(entries) && entries[i].Key < e.Key {
		i++
	}
	end := i
	for ; end < len(entries) && entries[end].Key == e.Key; end++ {
		if entries[end].Job == e.Job {
			return end, true
		}
	}
	if i == end {
		return i, false
	}
	k, equal := sort.Find(end-i, func(k int) int { return t.tie(e.Job, entries[i+k].Job) })
	return i + k, equal
}

// Get returns the entry that is equal to e, or the zero Entry.
func (t *Tree) Get(e Entry) Entry {
	for n := &t.root; ; {
		switch i, equal := t.search(n, e); {
		case equal:
			return n.entries[i]
		case i >= len(n.children):
			return Entry{}
		default:
			n = &n.children[i]
		}
	}
}

// Set adds an entry, or replaces an equal one and returns that.
func (t *Tree) Set(e Entry) (old Entry, replaced bool) {
	if old, replaced = t.set(&t.root, e); len(t.root.entries) >= splitAt {
		t.root = node{entries: make([]Entry, 1), children: []node{t.root}, size: t.root.size}
		t.root.mend(0)
	}
	return old, replaced
}

func (t *Tree) set(n *node, e Entry) (old Entry, replaced bool) {
	switch i, equal := t.search(n, e); {
	case n.children != nil:
		i = min(i, len(n.children)-1)
		old, replaced = t.set(&n.children[i], e)
		n.mend(i)
	case equal:
		old, replaced, n.entries[i] = n.entries[i], true, e
	default:
		n.entries = slices.Insert(n.entries, i, e)
	}
	if !replaced {
		n.size++
	}
	return old, replaced
}

// Delete removes the entry that is equal to e, and returns it.
func (t *Tree) Delete(e Entry) (old Entry, found bool) {
	isFirst := t.Len() > 0 && t.First()[0] == e // as in most pops
	if old, found = t.delete(&t.root, e, isFirst); len(t.root.children) == 1 {
		t.root = t.root.children[0]
	}
	return old, found
}

func (t *Tree) delete(n *node, e Entry, isFirst bool) (old Entry, found bool) {
	i, equal := 0, true
	if !isFirst {
		i, equal = t.search(n, e)
	}
	switch {
	case i < len(n.children):
		old, found = t.delete(&n.children[i], e, isFirst)
		n.mend(i)
	case equal:
		old, found = n.entries[i], true
		n.entries = append(n.entries[:i], n.entries[i+1:]...)
	}
	if found {
		n.size--
	}
	return old, found
}

// mend is called when a child has changed.
func (n *node) mend(i int) {
	if len(n.children[i].entries) < joinBelow {
		i = max(0, i-1)
		n.join(i)
	}
	if len(n.children[i].entries) >= splitAt {
		n.split(i)
	}
	n.entries[i] = n.children[i].last()
}

func (n *node) last() Entry { return n.entries[len(n.entries)-1] }

// join makes one child of two neighbours.
func (n *node) join(i int) {
	left, right := &n.children[i], &n.children[i+1]
	*left = node{append(left.entries, right.entries...), append(left.children, right.children...), left.size + right.size}
	n.entries, n.children = slices.Delete(n.entries, i+1, i+2), slices.Delete(n.children, i+1, i+2)
}

func (n *node) split(i int) {
	whole := n.children[i]
	half := len(whole.entries) / 2
	n.entries = slices.Insert(n.entries, i+1, whole.last())
	n.children = slices.Replace(n.children, i, i+1, whole.part(0, half), whole.part(half, len(whole.entries)))
}

// part returns a node with copies of some entries, so that it has no spare memory.
func (n *node) part(from, to int) node {
	p := node{entries: slices.Clone(n.entries[from:to]), size: n.sizeBefore(to) - n.sizeBefore(from)}
	if n.children != nil {
		p.children = slices.Clone(n.children[from:to])
	}
	return p
}

// sizeBefore returns how many entries of a node's leaves come before a position.
func (n *node) sizeBefore(i int) (size int) {
	if n.children == nil {
		return i
	}
	for k := range n.children[:i] {
		size += n.children[k].size
	}
	return size
}

// Rank returns how many entries come before e.
func (t *Tree) Rank(e Entry) int {
	return t.count(func(n *node) int {
		i, _ := t.search(n, e)
		return i
	})
}

// Count returns the number of the first entries, for whose keys early is true.
func (t *Tree) Count(early func(key float64) bool) int {
	return t.count(func(n *node) int {
		return sort.Search(len(n.entries), func(i int) bool { return !early(n.entries[i].Key) })
	})
}

func (t *Tree) count(positionIn func(*node) int) (count int) {
	for n := &t.root; ; {
		i := positionIn(n)
		if count += n.sizeBefore(i); i >= len(n.children) {
			return count
		}
		n = &n.children[i]
	}
}

// First returns some of the first entries. They are valid until the next change.
func (t *Tree) First() []Entry {
	n := &t.root
	for n.children != nil {
		n = &n.children[0]
	}
	return n.entries
}

// leafAt returns the leaf with a rank, and the position there.
func (t *Tree) leafAt(rank int) ([]Entry, int) {
	n := &t.root
	for n.children != nil {
		i := 0
		for ; rank >= n.children[i].size; i++ {
			rank -= n.children[i].size
		}
		n = &n.children[i]
	}
	return n.entries, rank
}

// At returns the entry with a rank, which must exist.
func (t *Tree) At(rank int) Entry {
	leaf, i := t.leafAt(rank)
	return leaf[i]
}

// Walk calls yield with the entries from a rank on, until it returns false. step is 1 or -1.
func (t *Tree) Walk(rank, step int, yield func(Entry) bool) {
	for 0 <= rank && rank < t.Len() {
		for leaf, i := t.leafAt(rank); 0 <= i && i < len(leaf); i, rank = i+step, rank+step {
			if !yield(leaf[i]) {
				return
			}
		}
	}
}

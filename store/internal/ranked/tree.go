package ranked

import (
	"slices"
	"sort"

	"github.com/disqo/disqo/store/internal/memory"
	"github.com/disqo/disqo/store/jobid"
)

// Entry is the place of a job. Its key must not be NaN.
type Entry struct {
	Key float64
	Job jobid.Handle
	Tag uint32 // for the caller; it is not compared
}

// Tree is a B+ tree in which each node knows how many entries are below it. It is not safe for concurrent use.
type Tree struct {
	root    node
	compare func(a, b jobid.Handle) int
}

// node is a leaf if it has no children. Otherwise it has the last entry of each child, so it never names a job that has left the tree.
type node struct {
	entries  []Entry
	children []node
	size     int // entries in its leaves
}

// A node is split when it has splitAt entries, and joins its neighbour when both together have joinAt. Each has room for splitAt, so
// a deletion allocates nothing. Only a small root has less.
const (
	splitAt = 64
	joinAt  = 52
)

// New returns an empty tree. compare orders two jobs with the same key. If it returns 0, their entries are equal.
func New(compare func(a, b jobid.Handle) int) Tree { return Tree{compare: compare} }

// Len returns the number of entries.
func (t *Tree) Len() int { return t.root.size }

// stride is how many entries fit a cache line.
const stride = 4

// below returns how many entries have a lower key. It scans them, because then the processor loads several cache lines at a time.
func below(entries []Entry, key float64) int {
	i := uint(stride) // unsigned: no bounds check
	for i < uint(len(entries)) && entries[i].Key < key {
		i += stride
	}
	i -= stride
	for i < uint(len(entries)) && entries[i].Key < key {
		i++
	}
	return int(i)
}

// search returns the position of the first entry of a node that is not before e.
func (t *Tree) search(n *node, e Entry) (i int, equal bool) {
	i = below(n.entries, e.Key)
	if i == len(n.entries) || n.entries[i].Key != e.Key {
		return i, false
	}
	k, equal := t.searchEqualKeys(n.entries[i:], e)
	return i + k, equal
}

// searchEqualKeys is like search, for entries that begin with the key of e. Comparing jobs costs more than comparing keys, so it bisects.
func (t *Tree) searchEqualKeys(entries []Entry, e Entry) (i int, equal bool) {
	equalKeys := 0
	for ; equalKeys < len(entries) && entries[equalKeys].Key == e.Key; equalKeys++ {
		if entries[equalKeys].Job == e.Job {
			return equalKeys, true
		}
	}
	return sort.Find(equalKeys, func(k int) int { return t.compare(e.Job, entries[k].Job) })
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

// Expect says that the place of a key will be needed soon.
func (t *Tree) Expect(key float64) {
	n := &t.root
	for n.children != nil {
		n = &n.children[min(below(n.entries, key), len(n.children)-1)]
	}
	for i := 0; i < len(n.entries); i += stride {
		memory.Prefetch(&n.entries[i])
	}
}

// Set adds an entry, or replaces an equal one and returns that.
func (t *Tree) Set(e Entry) (old Entry, replaced bool) {
	old, replaced = t.set(&t.root, e)
	if len(t.root.entries) >= splitAt {
		t.root = node{entries: make([]Entry, 1), children: []node{t.root}, size: t.root.size}
		t.root.split(0)
	}
	return old, replaced
}

func (t *Tree) set(n *node, e Entry) (old Entry, replaced bool) {
	switch i, equal := t.search(n, e); {
	case n.children != nil:
		i = min(i, len(n.children)-1)
		child := &n.children[i]
		old, replaced = t.set(child, e)
		n.entries[i] = child.last()
		if len(child.entries) == splitAt {
			n.split(i)
		}
	case equal:
		replaced = true
		old = n.entries[i]
		n.entries[i] = e
	default:
		n.entries = append(n.entries, e) // slices.Insert takes three times as many instructions
		copy(n.entries[i+1:], n.entries[i:])
		n.entries[i] = e
	}
	if !replaced {
		n.size++
	}
	return old, replaced
}

// Delete removes the entry that is equal to e, and returns it.
func (t *Tree) Delete(e Entry) (old Entry, found bool) {
	first := t.First()
	isFirst := len(first) > 0 && first[0].Job == e.Job && first[0].Key == e.Key // as in most pops
	old, found = t.delete(&t.root, e, isFirst)
	for len(t.root.children) == 1 {
		t.root = t.root.children[0]
	}
	return old, found
}

func (t *Tree) delete(n *node, e Entry, isFirst bool) (old Entry, found bool) {
	i := 0
	equal := true
	if !isFirst {
		i, equal = t.search(n, e)
	}
	switch {
	case i < len(n.children):
		old, found = t.delete(&n.children[i], e, isFirst)
		n.mend(i)
	case equal:
		old = n.entries[i]
		found = true
		n.entries = append(n.entries[:i], n.entries[i+1:]...)
	}
	if found {
		n.size--
	}
	return old, found
}

// DeleteFunc removes the entries for which del is true. It visits all entries, and compares none.
func (t *Tree) DeleteFunc(del func(Entry) bool) {
	t.root.deleteFunc(del)
	for len(t.root.children) == 1 {
		t.root = t.root.children[0]
	}
	if t.Len() == 0 {
		t.root = node{}
	}
}

func (n *node) deleteFunc(del func(Entry) bool) {
	if n.children == nil {
		n.entries = slices.DeleteFunc(n.entries, del)
		n.size = len(n.entries)
		return
	}
	for i := range n.children {
		n.children[i].deleteFunc(del)
	}
	for i := range slices.Backward(n.children) {
		n.mend(i)
	}
	n.size = n.sizeBefore(len(n.children))
}

// split makes two nodes of a full child.
func (n *node) split(i int) {
	right := n.children[i].cutHalf()
	n.entries[i] = n.children[i].last()
	n.entries = slices.Insert(n.entries, i+1, right.last())
	n.children = slices.Insert(n.children, i+1, right)
}

// mend is called when a child may have lost an entry.
func (n *node) mend(i int) {
	switch child := &n.children[i]; {
	case len(child.entries) == 0:
		n.remove(i)
	case i > 0 && n.mayJoin(i-1):
		n.join(i - 1)
	case i+1 < len(n.children) && n.mayJoin(i):
		n.join(i)
	default:
		n.entries[i] = child.last()
	}
}

func (n *node) last() Entry { return n.entries[len(n.entries)-1] }

func (n *node) mayJoin(i int) bool {
	return len(n.children[i].entries)+len(n.children[i+1].entries) <= joinAt
}

// join makes one node of a child and the next one.
func (n *node) join(i int) {
	left := &n.children[i]
	right := &n.children[i+1]
	*left = node{append(left.entries, right.entries...), append(left.children, right.children...), left.size + right.size}
	n.entries[i] = left.last()
	n.remove(i + 1)
}

func (n *node) remove(child int) {
	n.entries = slices.Delete(n.entries, child, child+1)
	n.children = slices.Delete(n.children, child, child+1)
}

// cutHalf moves the second half of a full node to a new one.
func (n *node) cutHalf() node {
	const half = splitAt / 2
	right := node{entries: append(make([]Entry, 0, splitAt), n.entries[half:]...), size: n.size - n.sizeBefore(half)}
	if n.children != nil {
		right.children = append(make([]node, 0, splitAt), n.children[half:]...)
		n.children = slices.Delete(n.children, half, splitAt)
	}
	n.entries = n.entries[:half]
	n.size -= right.size
	return right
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
		count += n.sizeBefore(i)
		if i >= len(n.children) {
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

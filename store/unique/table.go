package unique

import (
	"container/heap"
	"hash/maphash"
	"maps"
	"slices"

	"github.com/disqo/disqo/store/internal/memory"
	"github.com/disqo/disqo/store/internal/tree"
	"github.com/disqo/disqo/store/jobid"
)

// Table has the jobs with a key.
type Table struct {
	count     int
	seed      maphash.Seed
	byID      lookup
	byName    lookup        // the latest key with each name
	earlier   map[*Key]*Key // another job with the same key, for the few keys that have one
	displaced map[*Key]bool // those that REPLACE has taken from their jobs; they are not in byName
	queues    map[string]*queue
	records   Key           // a ring of all, from the one with the oldest record in the AOF to the newest
	over      expiries      // those that are over and stay taken
	kept      tree.Of[*Key] // the same, by queue and id
}

// queue is the name of a queue, which its keys share.
type queue struct {
	name string
	keys int
}

func (q *queue) cost() int64 { return queueCost + memory.StringCost(len(q.name)) }

// NewTable returns an empty table.
func NewTable() *Table {
	k := &Table{
		seed: maphash.MakeSeed(), earlier: map[*Key]*Key{}, displaced: map[*Key]bool{}, queues: map[string]*queue{},
		kept: tree.New(func(a, b *Key) bool {
			if a.queue != b.queue && a.Queue() != b.Queue() {
				return a.Queue() < b.Queue()
			}
			return jobid.Compare(a.ID, b.ID) < 0
		}),
	}
	k.records.older = &k.records
	k.records.newer = &k.records
	return k
}

func (k *Table) hashID(id *jobid.ID) uint64 { return maphash.Bytes(k.seed, id[:]) }

func (k *Table) hashName(name Name) uint64 { return maphash.Comparable(k.seed, name) }

// Keep notes that a key stays taken although its job is over. Its Until must not change before Release.
func (k *Table) Keep(o *Key) {
	if o.expiry == 0 {
		heap.Push(&k.over, o)
		k.kept.Set(o)
	}
}

// Release undoes Keep, if that was called.
func (k *Table) Release(o *Key) {
	if o.expiry != 0 {
		heap.Remove(&k.over, int(o.expiry-1))
		k.kept.Delete(o)
	}
}

// NextKept returns the first kept key of a queue whose job has an id after the given one, or nil.
func (k *Table) NextKept(queue string, after jobid.ID) (next *Key) {
	if k.queues[queue] == nil {
		return nil
	}
	k.KeptFrom(Position{queue, after}, func(o *Key) bool {
		if o.Queue() == queue && o.ID != after {
			next = o
		}
		return o.Queue() == queue && next == nil
	})
	return next
}

// Recorded notes that the record of a key is the newest one.
func (k *Table) Recorded(o *Key) {
	k.unlist(o)
	o.newer = &k.records
	o.older = k.records.older
	o.older.newer = o
	o.newer.older = o
}

// unlist takes a key out of the ring of records.
func (k *Table) unlist(o *Key) {
	if o.older != nil {
		o.older.newer = o.newer
		o.newer.older = o.older
		o.older = nil
		o.newer = nil
	}
}

// HasQueue reports whether a queue has keys.
func (k *Table) HasQueue(name string) bool { return k.queues[name] != nil }

// Len returns the number of keys.
func (k *Table) Len() int { return k.count }

// Of returns the key of a job, or nil.
func (k *Table) Of(id jobid.ID) *Key {
	if k.count == 0 { // each job comes here several times
		return nil
	}
	return k.of(&id)
}

func (k *Table) of(id *jobid.ID) *Key {
	return k.byID.find(k.hashID(id), func(o *Key) bool { return o.ID == *id })
}

// All yields all keys. The caller may remove the key that it has got.
func (k *Table) All(yield func(*Key) bool) {
	for o := k.records.newer; o != &k.records; {
		next := o.newer
		if !yield(o) {
			return
		}
		o = next
	}
}

// Costs yields the bytes of memory that the table takes, in parts, each with the name of its queue.
func (k *Table) Costs(yield func(queue string, bytes int64) bool) {
	for _, q := range k.queues {
		if !yield(q.name, q.cost()) {
			return
		}
	}
	k.All(func(o *Key) bool { return yield(o.Queue(), o.cost()) })
}

// Named returns the first key with a name, or nil. Several jobs may have it; see Next.
func (k *Table) Named(name Name) *Key {
	if k.count == 0 {
		return nil
	}
	return k.named(k.hashName(name), name)
}

func (k *Table) named(hash uint64, name Name) *Key {
	return k.byName.find(hash, func(o *Key) bool { return o.Name() == name })
}

// Next returns the key of another job with the same name, or nil.
func (k *Table) Next(o *Key) *Key { return k.earlier[o] }

// Add gives a key to a job that has none. It also returns by how many bytes the table has grown.
func (k *Table) Add(id *jobid.ID, name Name) (o *Key, bytes int64) {
	q := k.queues[name.Queue]
	if q == nil {
		q = &queue{name: name.Queue}
		k.queues[q.name] = q
		bytes = q.cost()
	}
	q.keys++
	k.count++
	o = &Key{queue: q, Text: name.Text, ID: *id}
	k.byID.add(k.hashID(id), o)
	hash := k.hashName(name)
	if earlier := k.named(hash, name); earlier != nil {
		k.earlier[o] = earlier
		k.byName.remove(hash, earlier)
	}
	k.byName.add(hash, o)
	k.Recorded(o)
	return o, bytes + o.cost()
}

// Remove forgets a key, and returns by how many bytes the table has shrunk.
func (k *Table) Remove(o *Key) (bytes int64) {
	k.unlist(o)
	k.Release(o)
	k.byID.remove(k.hashID(&o.ID), o)
	if k.IsDisplaced(o) {
		delete(k.displaced, o)
	} else {
		k.removeName(o)
	}
	k.count--
	o.queue.keys--
	if o.queue.keys == 0 {
		delete(k.queues, o.Queue())
		bytes = o.queue.cost()
	}
	return bytes + o.cost()
}

func (k *Table) removeName(o *Key) {
	hash := k.hashName(o.Name())
	earlier := k.earlier[o]
	delete(k.earlier, o)
	later := k.named(hash, o.Name())
	if later == o {
		k.byName.remove(hash, o)
		if earlier != nil {
			k.byName.add(hash, earlier)
		}
		return
	}
	for k.earlier[later] != o {
		later = k.earlier[later]
	}
	if earlier == nil {
		delete(k.earlier, later)
	} else {
		k.earlier[later] = earlier
	}
}

// Displace takes a key from its job, which is then found only by its id. The key must not be displaced already.
func (k *Table) Displace(o *Key) {
	k.removeName(o)
	k.displaced[o] = true
}

// HasDisplaced reports whether some key is displaced.
func (k *Table) HasDisplaced() bool { return len(k.displaced) > 0 }

// IsDisplaced reports whether Displace was called for a key.
func (k *Table) IsDisplaced(o *Key) bool { return k.HasDisplaced() && k.displaced[o] }

// Displaced returns the displaced keys, by id.
func (k *Table) Displaced() []*Key {
	return slices.SortedFunc(maps.Keys(k.displaced), func(a, b *Key) int { return jobid.Compare(a.ID, b.ID) })
}

// HasKept reports whether some key stays taken although its job is over.
func (k *Table) HasKept() bool { return len(k.over) > 0 }

// NextToExpire returns the kept key whose time ends first, or nil.
func (k *Table) NextToExpire() *Key {
	if len(k.over) == 0 {
		return nil
	}
	return k.over[0]
}

// KeptFrom yields the kept keys by queue and id, beginning at a position.
func (k *Table) KeptFrom(from Position, yield func(*Key) bool) {
	k.kept.Ascend(&Key{queue: &queue{name: from.Queue}, ID: from.ID}, yield)
}

// OldestRecord returns the key whose record is the oldest one, or nil.
func (k *Table) OldestRecord() *Key {
	if k.records.newer == &k.records {
		return nil
	}
	return k.records.newer
}

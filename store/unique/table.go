package unique

import (
	"cmp"
	"maps"

	"github.com/disqo/disqo/store/internal/tree"
	"github.com/disqo/disqo/store/jobid"
)

// Table has the jobs with a key.
type Table struct {
	byID    map[jobid.ID]*Key
	byName  map[Name]*Key
	records Key           // a ring of all, from the one with the oldest record in the AOF to the newest
	over    tree.Of[*Key] // those that are over and stay taken, by the end of their time
	kept    tree.Of[*Key] // the same, by queue and id
}

// NewTable returns an empty table.
func NewTable() *Table {
	byID := func(a, b *Key) bool { return jobid.Compare(a.ID, b.ID) < 0 }
	k := &Table{
		byID: map[jobid.ID]*Key{}, byName: map[Name]*Key{},
		over: tree.New(func(a, b *Key) bool {
			if c := cmp.Compare(a.Until, b.Until); c != 0 {
				return c < 0
			}
			return byID(a, b)
		}),
		kept: tree.New(func(a, b *Key) bool {
			if a.Queue != b.Queue {
				return a.Queue < b.Queue
			}
			return byID(a, b)
		}),
	}
	k.records.older, k.records.newer = &k.records, &k.records
	return k
}

// Keep notes that a key stays taken although its job is over.
func (k *Table) Keep(o *Key) {
	k.over.Set(o)
	k.kept.Set(o)
}

// Release undoes Keep, if that was called.
func (k *Table) Release(o *Key) {
	if _, was := k.over.Delete(o); was {
		k.kept.Delete(o)
	}
}

// NextKept returns the first kept key of a queue whose job has an id after the given one, or nil.
func (k *Table) NextKept(queue string, after jobid.ID) (next *Key) {
	k.kept.Ascend(&Key{Name: Name{Queue: queue}, ID: after}, func(o *Key) bool {
		if o.Queue == queue && o.ID != after {
			next = o
		}
		return o.Queue == queue && next == nil
	})
	return next
}

// Recorded notes that the record of a key is the newest one.
func (k *Table) Recorded(o *Key) {
	k.unlist(o)
	o.older, o.newer = k.records.older, &k.records
	o.older.newer, o.newer.older = o, o
}

// unlist takes a key out of the ring of records.
func (k *Table) unlist(o *Key) {
	if o.older != nil {
		o.older.newer, o.newer.older = o.newer, o.older
		o.older, o.newer = nil, nil
	}
}

// Len returns the number of keys.
func (k *Table) Len() int { return len(k.byID) }

// Of returns the key of a job, or nil.
func (k *Table) Of(id jobid.ID) *Key {
	if len(k.byID) == 0 { // each job comes here several times, and even an empty map costs a call
		return nil
	}
	return k.byID[id]
}

// All yields all keys, in any order. The caller may remove them.
func (k *Table) All(yield func(jobid.ID, *Key) bool) { maps.All(k.byID)(yield) }

// Named returns the first key with a name, or nil. Several jobs may have it; see Key.Next.
func (k *Table) Named(name Name) *Key { return k.byName[name] }

// Next returns the key of another job with the same name, or nil.
func (o *Key) Next() *Key { return o.next }

// Add gives a key to a job that has none.
func (k *Table) Add(id *jobid.ID, name Name) *Key {
	o := &Key{Name: name, ID: *id, next: k.byName[name]}
	k.byID[*id], k.byName[name] = o, o
	k.Recorded(o)
	return o
}

// Remove forgets a key.
func (k *Table) Remove(o *Key) {
	k.unlist(o)
	k.Release(o)
	delete(k.byID, o.ID)
	if first := k.byName[o.Name]; first != o {
		for first.next != o {
			first = first.next
		}
		first.next = o.next
	} else if o.next != nil {
		k.byName[o.Name] = o.next
	} else {
		delete(k.byName, o.Name)
	}
}

// HasKept reports whether some key stays taken although its job is over.
func (k *Table) HasKept() bool { return len(k.byID) > 0 && k.over.Len() > 0 }

// NextToExpire returns the kept key whose time ends first, or nil.
func (k *Table) NextToExpire() *Key {
	o, _ := k.over.Min()
	return o
}

// KeptFrom yields the kept keys by queue and id, beginning with those of from.
func (k *Table) KeptFrom(from *Key, yield func(*Key) bool) { k.kept.Ascend(from, yield) }

// OldestRecord returns the key whose record is the oldest one, or nil.
func (k *Table) OldestRecord() *Key {
	if k.records.newer == &k.records {
		return nil
	}
	return k.records.newer
}

package archive

import (
	"github.com/disqo/disqo/server/dump"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/wire"
)

// listName tells the lives of a list apart that have different directions.
type listName struct {
	queue uint32
	tail  store.Side
}

// savedList describes the elements of a list in the archive.
type savedList struct {
	first, last int64 // places
	length      int64
	backwards   bool // Each yields them from the last place on
}

func sideOf(r *dump.Record) store.Side {
	switch r.Tail {
	case store.Left.String():
		return store.Left
	case store.Right.String():
		return store.Right
	}
	return 0
}

// noteList notes what a record says about the direction of a list.
func (a *Archive) noteList(r *dump.Record, l *location) {
	takenFromTail := r.Stack || r.Phase == wire.ListReversed
	switch {
	case r.Type == dump.Job && r.Kind == jobkind.Element:
		l.tail = sideOf(r)
	case r.Type == dump.List && takenFromTail:
		a.stacks[listName{l.queue, sideOf(r)}] = true
	}
}

// measureLists is called when the index is sorted.
func (a *Archive) measureLists() {
	for _, key := range a.index.order {
		l := a.index.at(key.number)
		if l.tail == 0 {
			continue
		}
		list := a.lists[listName{l.queue, l.tail}]
		if list == nil {
			list = &savedList{first: l.place}
			a.lists[listName{l.queue, l.tail}] = list
		}
		list.last = l.place
		list.length++
	}
}

// PrepareLists adapts the lists to a broker whose clock shows now, in Unix nanoseconds. Call it at most once.
//
// A list whose consumers take from its tail is imported from that end on, so that they get the right elements from a part of it, too.
// That needs places in the broker's past, because it puts other jobs in the order of their arrival.
func (a *Archive) PrepareLists(now int64) {
	const day = 24 * 3600 * 1e9
	positions := map[listName][]int{}
	for name, list := range a.lists {
		if ahead := list.first - now; ahead > 0 { // whole days give a repeated import the same result
			list.first -= (ahead/day + 1) * day
		}
		list.backwards = a.stacks[name] && list.last < now
		if list.backwards {
			positions[name] = make([]int, 0, list.length)
		}
	}
	if len(positions) == 0 {
		return
	}
	order := a.index.order
	for i, key := range order {
		l := a.index.at(key.number)
		if name := (listName{l.queue, l.tail}); positions[name] != nil {
			positions[name] = append(positions[name], i)
		}
	}
	for _, all := range positions {
		for n, i := range all[:len(all)/2] {
			k := all[len(all)-1-n]
			order[i], order[k] = order[k], order[i]
		}
	}
}

// addMirror completes the line of an element, after Each has yielded so many others of the list.
func (list *savedList) addMirror(line []byte, yielded int64) []byte {
	if list.backwards {
		return dump.AddMirror(line, list.first, yielded)
	}
	return dump.AddMirror(line, list.first, list.length-1-yielded)
}

package store

import "container/heap"

// alarm is the place of something in a heap of alarms.
type alarm struct {
	due   int64 // milliseconds
	place int32 // its index plus one; 0: it is not set
}

func (a *alarm) self() *alarm { return a }

// alarms has things that embed an alarm, the earliest first.
type alarms[T interface{ self() *alarm }] []T

// set sets or moves the alarm of x. maxTime stops it.
func (l *alarms[T]) set(x T, due int64) {
	switch a := x.self(); {
	case due >= maxTime:
		if a.place != 0 {
			heap.Remove(l, int(a.place)-1)
		}
	case a.place == 0:
		a.due = due
		heap.Push(l, x)
	case a.due != due:
		a.due = due
		heap.Fix(l, int(a.place)-1)
	}
}

// next returns when the first alarm is due, or maxTime.
func (l *alarms[T]) next() int64 {
	if len(*l) == 0 {
		return maxTime
	}
	return (*l)[0].self().due
}

func (l *alarms[T]) Len() int           { return len(*l) }
func (l *alarms[T]) Less(a, b int) bool { return (*l)[a].self().due < (*l)[b].self().due }

func (l *alarms[T]) Swap(a, b int) {
	h := *l
	h[a], h[b] = h[b], h[a]
	h[a].self().place, h[b].self().place = int32(a+1), int32(b+1)
}

func (l *alarms[T]) Push(x any) {
	*l = append(*l, x.(T))
	x.(T).self().place = int32(len(*l))
}

func (l *alarms[T]) Pop() any {
	var none T
	k := len(*l) - 1
	last := (*l)[k]
	(*l)[k], *l, last.self().place = none, (*l)[:k], 0
	if k == 0 && cap(*l) > 64 {
		*l = nil
	}
	return last
}

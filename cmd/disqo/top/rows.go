package top

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// row is a queue with its rates: the jobs that entered and left it per second since the previous sample. A negative
// rate is unknown.
type row struct {
	queue
	inRate, outRate float64
}

// rows returns the queues of a sample with their rates. before is the previous sample, or nil.
func rows(before, now *sample) []row {
	var was map[string]queue
	var took time.Duration
	if before != nil && !before.cluster {
		took = now.at.Sub(before.at)
		was = make(map[string]queue, len(before.queues))
		for _, q := range before.queues {
			was[q.name] = q
		}
	}
	list := make([]row, len(now.queues))
	for i, q := range now.queues {
		list[i] = row{q, -1, -1}
		if now.cluster { // its counters change in steps, so their differences would jump
			list[i].inRate, list[i].outRate = float64(q.inPerSec), float64(q.outPerSec)
		} else if old, ok := was[q.name]; ok {
			list[i].inRate, list[i].outRate = rate(old.in, q.in, took), rate(old.out, q.out, took)
		}
	}
	return list
}

// rate returns how much a counter grew per second. It returns -1 if the counter is lower than before. This happens if
// the queue was deleted and created again.
func rate(before, now int64, took time.Duration) float64 {
	if took <= 0 || now < before {
		return -1
	}
	return float64(now-before) / took.Seconds()
}

// order is how the queues are sorted. Its value is the key that selects it.
type order byte

const (
	byLength order = 'l'
	byIn     order = 'i'
	byOut    order = 'o'
	byDead   order = 'd'
	byName   order = 'n'
)

// orders has the names of the orders for the last line.
var orders = []struct {
	by   order
	name string
}{{byLength, "length"}, {byIn, "in"}, {byOut, "out"}, {byDead, "dead"}, {byName, "name"}}

// sort sorts rows with the largest value first. Rows with equal values are sorted by name.
func (by order) sort(list []row) {
	slices.SortFunc(list, func(a, b row) int {
		return cmp.Or(by.compare(&a, &b), strings.Compare(a.name, b.name))
	})
}

func (by order) compare(a, b *row) int {
	switch by {
	case byLength:
		return cmp.Compare(b.length, a.length)
	case byIn:
		return cmp.Compare(b.inRate, a.inRate)
	case byOut:
		return cmp.Compare(b.outRate, a.outRate)
	case byDead:
		return cmp.Compare(b.dead, a.dead)
	}
	return 0
}

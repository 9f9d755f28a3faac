package httpapi

import (
	"maps"
	"slices"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/stats"
)

// A user who is limited to some queues gets events from a broadcaster of their own, which users with the same rules share.
// It exists while it has subscribers. Its totals are sums of the permitted queues, so they say nothing about the others.

// Scope is the set of queues that a user may see. The zero value is that of all queues.
type Scope struct {
	Rules string // the same for users who see the same queues
	Has   func(queue string) bool
}

func (s Scope) limited() bool { return s.Has != nil }

// same reports whether two scopes have the same queues.
func (s Scope) same(other Scope) bool {
	return s.limited() == other.limited() && s.Rules == other.Rules
}

// narrowed returns a broadcaster for a part of the queues of b, with their history. The caller holds b.mu.
func (b *broadcaster) narrowed(scope Scope) *broadcaster {
	part := newBroadcaster(b.broker)
	part.scope, part.refreshedAt, part.refreshes, part.expiries = scope, b.refreshedAt, b.refreshes, b.expiries
	for name, t := range b.queues {
		if scope.Has(name) {
			own := *t
			own.history = slices.Clone(t.history)
			part.queues[name] = &own
			part.total.history.add(t.history)
		}
	}
	return part
}

// add adds the samples of a series that ends at the same time.
func (s *series) add(other series) {
	*s = append(make(series, max(0, len(other)-len(*s))), *s...)
	for i, v := range other {
		(*s)[len(*s)-len(other)+i].add(v)
	}
}

func (s *sample) add(other sample) {
	for i, n := range other {
		s[i] += n
	}
}

// read returns the statistics of the node, up to QueuesMax of its queues, and the totals of the cluster, as far as they are
// in the scope.
func (s Scope) read(b Broker) (f Stats, queues []node.QueueStat, cluster map[string]stats.Queue, nodes int) {
	f = b.Stats()
	cluster, nodes = b.ClusterQueues()
	if !s.limited() {
		return f, b.Queues(), cluster, nodes
	}
	maps.DeleteFunc(cluster, func(name string, _ stats.Queue) bool { return !s.Has(name) })
	f.Jobs, f.QueueCount = node.Counts{}, 0
	b.EachQueue(func(q *node.QueueStat) {
		if !s.Has(q.Name) {
			return
		}
		if f.Jobs.Add(&q.Counts); q.Live {
			f.QueueCount++
		}
		if len(queues) < QueuesMax {
			queues = append(queues, *q)
		}
	})
	return f, queues, cluster, nodes
}

// sumFlows sets the rates and the sample of all queues together from those of the single queues. The sum of their counters
// would not do, because it falls when a queue is deleted.
func (b *broadcaster) sumFlows(out *frame) {
	for _, t := range b.queues {
		b.node.In, b.node.Out = b.node.In+t.frame.In, b.node.Out+t.frame.Out
	}
	if !out.Sampled {
		return
	}
	var sum sample
	for _, v := range out.Sample {
		sum.add(v)
	}
	if b.total.history.push(sum); sum != (sample{}) {
		out.Sample[""] = sum
	}
}

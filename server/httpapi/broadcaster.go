package httpapi

import (
	"fmt"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/disqo/disqo/server/node/stats"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// The broadcaster reads the state of the broker each second if there are subscribers, and else only for each sample. If
// a thousand queues change, a "change" event has about 250 KB, and a "state" event with their history about 4 MB. All
// subscribers share the same bytes.
const (
	tickInterval    = time.Second
	ticksPerSample  = 5
	sampleSeconds   = 5   // ticksPerSample times tickInterval
	samplesMax      = 180 // 15 minutes
	subscribersMax  = 100
	subscriberQueue = 8 // events that a slow subscriber may be behind
)

// settleTime is how long the totals of the cluster may jump after a node has come or gone.
const settleTime = 15 * time.Second

// broadcaster reads the state of the broker, keeps a history of samples, and sends events with the changes to its
// subscribers.
type broadcaster struct {
	broker Broker
	quit   chan struct{}
	scope  Scope

	mu          sync.Mutex              // protects all fields below, and those of the parts
	parts       map[string]*broadcaster // for limited users, by Scope.Rules; see scope.go
	subscribers map[*subscriber]struct{}
	ticks       uint64
	refreshes   uint64
	refreshedAt time.Time // the last refresh; zero: there was none
	listedAll   bool      // it had all queues of the cluster
	nodes       int       // that the totals included then
	nodesSince  time.Time // when that number last changed
	node        nodeFrame
	total       tracker // of all queues together
	queues      map[string]*tracker
	expiries    *expiries   // of all queues; the parts share it
	day         *dayHistory // nil in the parts
	cachedState []byte      // the "state" event for the last refresh; nil: not encoded yet
}

// subscriber receives events: first a "state", then "change" events.
type subscriber struct {
	from   *broadcaster
	events chan []byte
	behind bool // missed a change, so the next event must be a "state"
}

func newBroadcaster(b Broker) *broadcaster {
	return &broadcaster{broker: b, quit: make(chan struct{}), subscribers: map[*subscriber]struct{}{}, queues: map[string]*tracker{},
		parts: map[string]*broadcaster{}, expiries: &expiries{}, day: &dayHistory{}}
}

func (b *broadcaster) run() {
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	for {
		select {
		case <-b.quit:
			return
		case <-ticker.C:
			b.tick()
		}
	}
}

// tick refreshes if it is time for a sample or if there are subscribers.
func (b *broadcaster) tick() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.ticks++
	sampled := b.ticks%ticksPerSample == 0
	if sampled || len(b.subscribers) > 0 {
		b.publish(b.refresh(sampled))
	}
	for _, part := range b.parts {
		part.publish(part.refresh(sampled))
	}
}

// publish sends a change to the subscribers. It never waits for them. The caller holds b.mu.
func (b *broadcaster) publish(f *frame) {
	var change []byte
	for sub := range b.subscribers {
		switch {
		case sub.behind && len(sub.events) > 0:
			continue
		case sub.behind:
			sub.events <- b.stateEvent()
			sub.behind = false
		default:
			if change == nil {
				change = encodeEvent("change", f)
			}
			select {
			case sub.events <- change:
			default:
				sub.behind = true
			}
		}
	}
}

// subscribe returns a new subscriber to the queues of a scope, or nil if there are too many.
func (b *broadcaster) subscribe(scope Scope) *subscriber {
	b.mu.Lock()
	defer b.mu.Unlock()
	subscribers := len(b.subscribers)
	for _, part := range b.parts {
		subscribers += len(part.subscribers)
	}
	if subscribers >= subscribersMax {
		return nil
	}
	from := b
	isNew := false
	if scope.limited() {
		isNew = b.parts[scope.Rules] == nil
		if isNew {
			b.parts[scope.Rules] = b.narrowed(scope)
		}
		from = b.parts[scope.Rules]
	}
	stale := len(from.subscribers) == 0 && time.Since(from.refreshedAt) > tickInterval
	if isNew || stale { // the state is old
		from.refresh(false)
	}
	sub := &subscriber{from: from, events: make(chan []byte, subscriberQueue)}
	sub.events <- from.stateEvent()
	from.subscribers[sub] = struct{}{}
	return sub
}

func (b *broadcaster) unsubscribe(sub *subscriber) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(sub.from.subscribers, sub)
	if sub.from != b && len(sub.from.subscribers) == 0 {
		delete(b.parts, sub.from.scope.Rules)
	}
}

// stateEvent returns the "state" event for the last refresh. The caller holds b.mu.
func (b *broadcaster) stateEvent() []byte {
	if b.cachedState != nil {
		return b.cachedState
	}
	f := &frame{
		At: b.refreshedAt.UnixMilli(), Node: &b.node, Queues: make([]queueFrame, 0, len(b.queues)), Step: sampleSeconds,
		Samples: samplesMax, History: map[string]series{"": b.total.history},
	}
	for _, t := range b.queues {
		f.Queues = append(f.Queues, t.frame)
		if len(t.history) > 0 {
			f.History[t.frame.Key] = t.history
		}
	}
	b.cachedState = encodeEvent("state", f)
	return b.cachedState
}

// refresh reads the state of the broker and returns what changed. sampled says whether to add a sample to the history.
// The caller holds b.mu.
func (b *broadcaster) refresh(sampled bool) *frame {
	f, queues, all := b.scope.read(b.broker)
	now := time.Now()
	since := b.refreshedAt
	b.refreshedAt = now
	b.refreshes++
	b.cachedState = nil
	out := &frame{At: now.UnixMilli(), Node: &b.node, Queues: []queueFrame{}, Sampled: sampled}
	if sampled {
		out.Sample = map[string]sample{}
	}
	if b.nodes != all.Nodes {
		b.nodes = all.Nodes
		b.nodesSince = now
	}
	b.node = newNodeFrame(&f)
	if len(b.subscribers) > 0 { // otherwise the peers need not be asked
		maps.Copy(b.node.Health, b.broker.PeerHealth())
	}
	b.node.Dashboard = b.broker.Dashboard()
	if err := b.broker.Ready(); err != nil {
		b.node.NotReady = err.Error()
	} else if full := b.broker.Full(); full != "" {
		b.node.NotReady = noJobsPrefix + full
	}
	if !b.scope.limited() {
		b.expiries.read(b.broker, &f, queues, all, sampled)
	}
	b.node.Expired = b.expiries.frames(b.scope)
	var sum *stats.Queue
	if all.Totals != nil {
		sum = &all.Sum
		b.node.Cluster = newClusterFrame(sum)
		b.node.Cluster.Nodes = all.Nodes
		b.node.Cluster.Queues = all.Queues
		b.node.Cluster.Incomplete = all.Incomplete
	}
	samples := b.refreshQueues(out, queues, all.Totals, since, f.Now)
	b.node.Retrying = retryingOf(queues, all)
	if b.scope.limited() {
		b.sumFlows(out)
	} else {
		b.total.updateRates(&f.Jobs, 1, since, now)
		b.node.In = b.total.frame.In
		b.node.Out = b.total.frame.Out
		if sampled {
			total := b.total.nextSample(f.Jobs.Jobs[model.ClassQueued], b.node.Retrying, sum, b.isSettled())
			b.total.record(out, total)
			b.day.add(unit.Millis(f.Now), total, samples, b.broker.Totals, b.isSettled())
		}
	}
	b.node.Done = b.total.frame.Done
	b.node.Failed = b.total.frame.Failed
	return out
}

// isSettled reports whether the totals of the last refresh include the same nodes as those before. The caller holds b.mu.
func (b *broadcaster) isSettled() bool { return b.refreshedAt.Sub(b.nodesSince) >= settleTime }

// retryingOf returns how many jobs of the cluster wait for a retry. The sum of an overview can be a second older than the other numbers of
// a single node, which would show these jobs as scheduled for that time.
func retryingOf(listed []model.QueueStat, all *stats.Overview) (jobs int) {
	if all.Totals != nil || len(listed) == QueuesMax {
		return int(all.Sum.Retrying)
	}
	for i := range listed {
		jobs += listed[i].Retrying
	}
	return jobs
}

// refreshQueues adds the queues that have changed since a time to out. If out has samples, it returns them in the order of the queues. The
// caller holds b.mu.
func (b *broadcaster) refreshQueues(out *frame, queues []model.QueueStat, cluster map[string]stats.Queue, since time.Time, clusterNow int64) (samples []queueSample) {
	for i := range queues {
		q := &queues[i]
		t, known := b.queues[q.Name]
		if !known {
			shown, _ := displayQueue([]byte(q.Name))
			t = &tracker{frame: queueFrame{Key: escapeQueue(q.Name), Name: shown}}
			t.cluster.known = b.listedAll // then the queue is new, and has counted from 0
			b.queues[q.Name] = t
		}
		was := t.frame
		t.lastRefresh = b.refreshes
		t.updateRates(&q.Counts, q.Created, since, b.refreshedAt)
		t.frame.set(q)
		totals, ok := cluster[q.Name]
		mayFail := q.Counts.Events[model.EventFailed] > 0
		if !ok && (cluster != nil || mayFail) {
			totals = b.broker.Totals(q.Name)
		}
		var total *stats.Queue
		t.frame.Cluster = (clusterFrame{})
		t.frame.FailingSince = totals.FailingSince(clusterNow)
		if cluster != nil {
			total = &totals
			t.frame.Cluster = newClusterFrame(&totals)
		}
		t.frame.setWaitsFor(q, total)
		t.frame.Sorted = q.Sorted || totals.Sorted > 0
		if out.Sampled {
			v := t.nextSample(t.frame.Queued, q.Retrying, total, b.isSettled())
			t.record(out, v)
			samples = append(samples, queueSample{q.Name, v})
		}
		if t.frame != was || !known {
			out.Queues = append(out.Queues, t.frame)
		}
	}
	b.listedAll = len(queues) < QueuesMax && !b.scope.limited()
	for name, t := range b.queues {
		if t.lastRefresh != b.refreshes {
			out.Gone = append(out.Gone, t.frame.Key)
			delete(b.queues, name)
		}
	}
	return samples
}

// events handles GET /v1/events.
func (g gateway) events(rw http.ResponseWriter, r *http.Request) {
	if err := g.broker.MaySeeStats(loginOf(r), false); err != nil {
		writeError(rw, err)
		return
	}
	scope := g.broker.Scope(loginOf(r))
	sub := g.broadcaster.subscribe(scope)
	if sub == nil {
		writeBusy(rw, r, fmt.Sprintf("too many watch this node already (the limit is %d, and is fixed)", subscribersMax))
		return
	}
	defer g.broadcaster.unsubscribe(sub)
	h := rw.Header()
	h.Set("Content-Type", eventsType)
	h.Set("Cache-Control", "no-store")
	h.Set("X-Accel-Buffering", "no") // or nginx holds the events back
	extendDeadlines(rw, 0)
	control := http.NewResponseController(rw)
	text := []byte("retry: 2000\n\n")
	for g.broker.MaySeeStats(loginOf(r), false) == nil && scope.same(g.broker.Scope(loginOf(r))) { // rights can change meanwhile
		_ = control.SetWriteDeadline(time.Now().Add(writeTimeout))
		if _, err := rw.Write(text); err != nil || control.Flush() != nil {
			return
		}
		select {
		case text = <-sub.events:
		case <-r.Context().Done():
			return
		case <-g.broadcaster.quit:
			return
		}
	}
}

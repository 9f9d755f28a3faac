package torture

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/resp/respconn"
)

const (
	nodeTime       = 2 * time.Second        // time at one node; a client then moves on, so that nodes are used again after a fault
	reconnectPause = 10 * time.Millisecond  // wait of a consumer before it connects again
	lateAck        = 100 * time.Millisecond // if an ACKJOB comes later than this before the end of RETRY, the job may come twice
)

// behavior says how clients behave.
type behavior struct {
	retry   time.Duration // RETRY of jobs, in whole seconds
	add     time.Duration // timeout of an ADDJOB for its copies
	timeout time.Duration // for connecting, and for a reply
	careful bool          // if a node ends, clients always repeat at the next node the ACKJOBs that got no reply
	work    time.Duration // the longest time that a consumer works on jobs
	copies  int           // the fewest copies of a job; the most is three
	shelf   bool          // some jobs wait in longLivedQueue until the end
}

const (
	workShare  = 10  // one of so many GETJOBs returns jobs that take some time
	shelfShare = 101 // one of so many jobs waits until the end; odd, so that some have two copies and some have three
)

// During faults, clients are hasty: they soon give up a node. If clients must not notice a fault, they are patient, so
// that the test measures how long a reply takes. If nodes are replaced, jobs live longer than most nodes. Their RETRY
// is not too short, because the holders of a queued job talk about it each time.
var (
	hasty   = behavior{retry: time.Second, add: 400 * time.Millisecond, timeout: 500 * time.Millisecond, copies: 3}
	patient = behavior{retry: 5 * time.Second, add: 4 * time.Second, timeout: 5 * time.Second, careful: true, work: 2 * time.Second, copies: 1}
	lasting = behavior{retry: 5 * time.Second, add: 400 * time.Millisecond, timeout: 500 * time.Millisecond, copies: 2, shelf: true}
)

// behaviorFor returns how clients behave during this kind of fault.
func behaviorFor(fault string) behavior {
	switch {
	case unnoticed(fault):
		return patient
	case fault == replacing:
		return lasting
	}
	return hasty
}

// clusterLoad has the clients of a cluster. Each client uses one node at a time. It moves to the next node after an
// error and after nodeTime.
type clusterLoad struct {
	check     *Checker
	deliver   *killLoad    // shared by the consumers, as in Kill
	noRepl    atomic.Int64 // ADDJOBs that returned NOREPL
	late      atomic.Int64 // GETJOBs whose last ACKJOB was sent less than lateAck before the end of RETRY
	slowest   atomic.Int64 // the slowest ADDJOB, in nanoseconds
	pauses    pauseMeter   // between deliveries
	behavior  behavior
	producers []*clusterProducer
	consumers []*clusterConsumer
}

func newClusterLoad(check *Checker, ns *nodes, o *ClusterOptions, b behavior) *clusterLoad {
	l := &clusterLoad{check: check, deliver: &killLoad{check: check}, behavior: b}
	for i := range o.Producers {
		pace := time.Duration(o.Producers) * time.Second / time.Duration(o.Rate)
		l.producers = append(l.producers, &clusterProducer{load: l, at: movingConn{ns: ns, node: i % len(ns.all), timeout: l.behavior.timeout}, pace: max(pace, time.Microsecond)})
	}
	for i := range o.Consumers {
		rng := rand.New(rand.NewPCG(o.Seed, 2<<32|uint64(i)))
		take := killConsumer{load: l.deliver, count: 8, rng: rng}
		l.consumers = append(l.consumers, &clusterConsumer{killConsumer: take, of: l, at: movingConn{ns: ns, node: i % len(ns.all), timeout: l.behavior.timeout}})
	}
	return l
}

// run starts the consumers and, if produce is true, the producers. Without producers, consumers also fetch the jobs of
// longLivedQueue. stop ends the clients and waits for them.
func (l *clusterLoad) run(ctx context.Context, produce bool) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	if produce {
		for _, p := range l.producers {
			wg.Go(func() { p.run(ctx) })
		}
	}
	for _, c := range l.consumers {
		wg.Go(func() { c.run(ctx, !produce) })
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

// movingConn is a client's connection. It moves from node to node.
type movingConn struct {
	ns      *nodes
	node    int            // the current node
	timeout time.Duration  // for connecting, and for a reply
	c       *respconn.Conn // nil if there is no connection
	since   time.Time
}

// conn returns the connection. It connects if necessary.
func (h *movingConn) conn(ctx context.Context) (*respconn.Conn, error) {
	if h.c != nil && time.Since(h.since) > nodeTime {
		h.move()
	}
	if h.c == nil {
		c, err := h.ns.net.dial(ctx, h.ns.all[h.node].addr(), h.timeout)
		if err != nil {
			return nil, err
		}
		h.c, h.since = c, time.Now()
	}
	return h.c, nil
}

// move closes the connection and selects the next node.
func (h *movingConn) move() {
	h.disconnect()
	h.node = (h.node + 1) % len(h.ns.all)
}

func (h *movingConn) disconnect() {
	if h.c != nil {
		_ = h.c.Close()
		h.c = nil
	}
}

// clusterProducer adds one job per tick.
type clusterProducer struct {
	load *clusterLoad
	at   movingConn
	pace time.Duration
	body []byte
}

func (p *clusterProducer) run(ctx context.Context) {
	defer p.at.disconnect()
	tick := time.NewTicker(p.pace)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if p.load.check.Due() >= clusterBacklog {
			continue
		}
		if c, err := p.at.conn(ctx); err != nil || p.add(c) != nil {
			p.at.move()
		}
	}
}

// add adds a job. It returns an error if the node cannot be used. After NOREPL it is unknown whether the job was added,
// as after a missing reply.
func (p *clusterProducer) add(c *respconn.Conn) error {
	m := &p.load.behavior
	n, begun := p.load.check.Send(false), time.Now()
	p.body = appendBody(p.body[:0], n)
	copies, queue := m.copies+int(n)%(4-m.copies), clusterQueue
	if m.shelf && n%shelfShare == 0 {
		queue = longLivedQueue
	}
	c.Append("ADDJOB", queue, string(p.body), strconv.FormatInt(m.add.Milliseconds(), 10),
		"REPLICATE", strconv.Itoa(copies), "RETRY", strconv.FormatInt(int64(m.retry/time.Second), 10))
	if err := c.Flush(); err != nil {
		return err
	}
	id, err := c.Text()
	p.load.took(time.Since(begun))
	var no resp.ErrorReply
	switch {
	case err == nil:
		p.load.check.Added(n, id)
	case errors.As(err, &no) && strings.HasPrefix(string(no), "NOREPL"):
		p.load.noRepl.Add(1)
		return nil
	case respconn.IsErrorReply(err):
		p.load.check.Refused(n)
	}
	return err
}

// took records how long an ADDJOB took.
func (l *clusterLoad) took(d time.Duration) {
	for {
		most := l.slowest.Load()
		if int64(d) <= most || l.slowest.CompareAndSwap(most, int64(d)) {
			return
		}
	}
}

// clusterConsumer fetches and acknowledges jobs.
type clusterConsumer struct {
	killConsumer
	of    *clusterLoad
	at    movingConn
	from  *respconn.Conn // the connection that delivered the held jobs
	since time.Time      // when their GETJOB was sent
}

// run fetches and acknowledges jobs until ctx ends. If some jobs could not be acknowledged, the next run does it.
func (k *clusterConsumer) run(ctx context.Context, longLived bool) {
	defer k.at.disconnect()
	get := []string{"GETJOB", "TIMEOUT", strconv.FormatInt(getTimeout.Milliseconds(), 10), "COUNT", strconv.Itoa(k.count), "FROM", clusterQueue}
	if longLived {
		get = append(get, longLivedQueue)
	}
	for ctx.Err() == nil {
		c, err := k.at.conn(ctx)
		if err == nil {
			err = k.serve(ctx, c, get)
		}
		if err == nil {
			continue
		}
		k.at.move()
		select {
		case <-ctx.Done():
		case <-time.After(reconnectPause):
		}
	}
}

// serve acknowledges the jobs that another node delivered. Then it fetches more jobs and acknowledges them.
func (k *clusterConsumer) serve(ctx context.Context, c *respconn.Conn, get []string) error {
	if err := k.settle(c); err != nil {
		return err
	}
	k.from, k.since = c, time.Now()
	if err := k.get(c, get, false); err != nil {
		return err
	}
	if len(k.held) > 0 {
		k.of.pauses.endPause()
	}
	if work := k.of.behavior.work; work > 0 && len(k.held) > 0 && k.rng.IntN(workShare) == 0 {
		select {
		case <-ctx.Done():
		case <-time.After(time.Duration(k.rng.Int64N(int64(work)))):
		}
	}
	return k.settle(c)
}

// settle acknowledges the held jobs. It counts a late acknowledgement.
func (k *clusterConsumer) settle(c *respconn.Conn) error {
	held := len(k.held) > 0
	err := k.ack(c)
	if held && time.Since(k.since) > k.of.behavior.retry-lateAck {
		k.of.late.Add(1)
	}
	return err
}

// ack acknowledges the held jobs. If the connection ends, the ACKJOBs without a reply are repeated at the next node:
// all of them if clients are careful, otherwise half of them. If another node delivered the job, the reply need not
// count it.
func (k *clusterConsumer) ack(c *respconn.Conn) error {
	check := k.load.check
	for _, j := range k.held {
		check.Acking(j.number)
		c.Append("ACKJOB", j.id)
	}
	if len(k.held) == 0 {
		return nil
	}
	err := c.Flush()
	kept := k.held[:0]
	for _, j := range k.held {
		n := ""
		if err == nil {
			n, err = c.Text()
		}
		if err == nil {
			check.Acked(j.number, n == "1" || c != k.from)
		} else if k.of.behavior.careful || k.rng.IntN(2) == 0 {
			kept = append(kept, j)
		}
	}
	k.held = kept
	return err
}

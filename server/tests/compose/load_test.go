//go:build integration

package compose_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/bench/torture"
)

const (
	queue          = "compose"
	producers      = 12
	consumers      = 8
	addEvery       = 20 * time.Millisecond  // between two jobs of a producer, so at most 600 jobs per second in total
	nodeTime       = 3 * time.Second        // how long a client uses one node
	reconnectPause = 50 * time.Millisecond  // between two attempts to connect
	batch          = 8                      // jobs for each GETJOB
	backlog        = 5000                   // if more jobs are due, producers pause
	addTimeout     = 500 * time.Millisecond // timeout of ADDJOB
	getTimeout     = 100 * time.Millisecond // timeout of GETJOB: a short one, so that consumers stop soon
)

// load has clients that add, fetch and acknowledge jobs at all nodes, and a checker that compares what they see.
type load struct {
	check   *torture.Checker
	cluster *cluster
	rng     *rand.Rand
	noRepl  atomic.Int64 // ADDJOBs that returned NOREPL
	last    atomic.Int64 // when the last job was delivered, in Unix nanoseconds

	stopProducers, stopConsumers context.CancelFunc
	producing, consuming         sync.WaitGroup
}

func startLoad(ctx context.Context, f *cluster, rng *rand.Rand) *load {
	l := &load{check: torture.NewChecker(), cluster: f, rng: rng}
	l.last.Store(time.Now().UnixNano())
	var produce, consume context.Context
	produce, l.stopProducers = context.WithCancel(ctx)
	consume, l.stopConsumers = context.WithCancel(ctx)
	for i := range producers {
		l.producing.Go(func() {
			(&producer{load: l, node: rotatingClient{cluster: f, node: i}, replicate3: i%2 == 0}).run(produce)
		})
	}
	for i := range consumers {
		l.consuming.Go(func() { (&consumer{load: l, node: rotatingClient{cluster: f, node: i}}).run(consume) })
	}
	return l
}

// endProducers waits until all producers have stopped. It can be called several times, as endConsumers can.
func (l *load) endProducers() {
	l.stopProducers()
	l.producing.Wait()
}

func (l *load) endConsumers() {
	l.stopConsumers()
	l.consuming.Wait()
}

// idle returns how long no job was delivered.
func (l *load) idle() time.Duration { return time.Since(time.Unix(0, l.last.Load())) }

// connect returns a client with one connection, which never repeats a command.
func connect(addr string) *redis.Client {
	return redis.NewClient(&redis.Options{Addr: addr, PoolSize: 1, MaxRetries: -1,
		DialTimeout: time.Second, ReadTimeout: 2 * time.Second, WriteTimeout: time.Second})
}

// rotatingClient is a client that changes to the next node every few seconds.
type rotatingClient struct {
	cluster *cluster
	node    int
	c       *redis.Client // nil: not connected
	since   time.Time
}

// client returns the connection, or nil if no node is known. After some time it connects to the next node.
func (h *rotatingClient) client() *redis.Client {
	if h.c != nil && time.Since(h.since) > nodeTime {
		h.disconnect()
	}
	if addrs := h.cluster.addrs(); h.c == nil && len(addrs) > 0 {
		h.node = (h.node + 1) % len(addrs)
		h.c = connect(addrs[h.node])
		h.since = time.Now()
	}
	return h.c
}

// disconnect ends the connection. The next connection goes to another node.
func (h *rotatingClient) disconnect() {
	if h.c != nil {
		_ = h.c.Close()
		h.c = nil
	}
}

// producer adds jobs at a steady rate.
type producer struct {
	load       *load
	node       rotatingClient
	replicate3 bool // use REPLICATE 3 instead of the default
}

func (p *producer) run(ctx context.Context) {
	defer p.node.disconnect()
	tick := time.NewTicker(addEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if p.load.check.Due() >= backlog {
			continue
		}
		if c := p.node.client(); c != nil && p.add(ctx, c) != nil {
			p.node.disconnect()
		}
	}
}

// add adds a job. After NOREPL it is unknown whether the job exists, as after no reply.
func (p *producer) add(ctx context.Context, c *redis.Client) error {
	n := p.load.check.Send(false)
	args := []any{"ADDJOB", queue, strconv.FormatUint(n, 10), addTimeout.Milliseconds(), "RETRY", 2}
	if p.replicate3 {
		args = append(args, "REPLICATE", 3)
	}
	// If the load ends now, this ADDJOB still finishes.
	id, err := c.Do(context.WithoutCancel(ctx), args...).Text()
	var reply redis.Error
	switch {
	case err == nil:
		p.load.check.Added(n, id)
	case !errors.As(err, &reply):
	case strings.HasPrefix(reply.Error(), "NOREPL"):
		p.load.noRepl.Add(1)
	default:
		p.load.check.Refused(n)
	}
	return err
}

// consumer fetches jobs and acknowledges them.
type consumer struct {
	load *load
	node rotatingClient
	held []heldJob
	from *redis.Client // the connection over which the jobs came
}

type heldJob struct {
	number uint64
	id     string
}

// run fetches and acknowledges jobs until ctx ends.
func (k *consumer) run(ctx context.Context) {
	defer k.node.disconnect()
	for ctx.Err() == nil {
		if c := k.node.client(); c != nil && k.serve(context.WithoutCancel(ctx), c) == nil {
			continue
		}
		k.node.disconnect()
		select {
		case <-ctx.Done():
		case <-time.After(reconnectPause):
		}
	}
}

// serve acknowledges the jobs that remain from another node, fetches jobs, and acknowledges them.
func (k *consumer) serve(ctx context.Context, c *redis.Client) error {
	if err := k.ack(ctx, c); err != nil {
		return err
	}
	check := k.load.check
	stamp := check.Asked()
	jobs, err := c.Do(ctx, "GETJOB", "TIMEOUT", getTimeout.Milliseconds(), "COUNT", batch, "FROM", queue).Slice()
	if errors.Is(err, redis.Nil) {
		return nil
	}
	if err != nil {
		return err
	}
	k.from = c
	k.load.last.Store(time.Now().UnixNano())
	for _, j := range jobs {
		job, _ := j.([]any)
		if len(job) != 3 {
			check.Unexpected("", "unexpected form of the reply to GETJOB")
			continue
		}
		id, _ := job[1].(string)
		body, _ := job[2].(string)
		n, err := strconv.ParseUint(body, 10, 64)
		if err != nil || job[0] != queue {
			check.Unexpected(id, "has another queue or body")
		} else if check.Delivered(stamp, n, id) {
			k.held = append(k.held, heldJob{n, id})
		}
	}
	return k.ack(ctx, c)
}

// ack acknowledges all jobs that the consumer has. If the connection ends before the reply, it keeps half of the jobs,
// and acknowledges them again at the next node. The others come again after their RETRY. Only the node that delivered a
// job must know it.
func (k *consumer) ack(ctx context.Context, c *redis.Client) error {
	if len(k.held) == 0 {
		return nil
	}
	check := k.load.check
	pipe := c.Pipeline()
	answers := make([]*redis.Cmd, len(k.held))
	for i, j := range k.held {
		check.Acking(j.number)
		answers[i] = pipe.Do(ctx, "ACKJOB", j.id)
	}
	_, err := pipe.Exec(ctx)
	kept := k.held[:0]
	for i, j := range k.held {
		if n, err := answers[i].Int(); err == nil {
			check.Acked(j.number, n == 1 || c != k.from)
		} else if k.load.rng.IntN(2) == 0 {
			kept = append(kept, j)
		}
	}
	k.held = kept
	return err
}

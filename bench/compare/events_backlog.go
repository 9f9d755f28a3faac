package compare

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/disqo/disqo/bench/load"
	"github.com/disqo/disqo/server/resp/respconn"
	"github.com/disqo/disqo/server/tests/process"
)

// backlogKind says what holds a backlog, and at which broker. All nodes have an AOF.
type backlogKind struct {
	name     string
	nodes    int
	args     []string // of each node
	database string   // bystanders use 0, so FLUSHDB of another one spares their jobs
	count    string   // the command that counts the jobs
	add      func(c *respconn.Conn, key, score, body string)
}

var (
	listBacklog = backlogKind{
		name: "list", nodes: 3, database: "1", count: "LLEN",
		add: func(c *respconn.Conn, key, _, body string) { c.Append("LPUSH", key, body) },
	}
	sortedBacklog = backlogKind{
		name: "zset", nodes: 3, database: "1", count: "ZCARD",
		add: func(c *respconn.Conn, key, score, body string) { c.Append("ZADD", key, score, body) },
	}
	queueBacklog = backlogKind{
		name: "queue", nodes: 1, args: []string{"--procs", "1", "--auto-aof-rewrite-percentage", "0"}, database: "0", count: "QLEN",
		add: func(c *respconn.Conn, key, _, body string) { c.Append("ADDJOB", key, body, "0") },
	}
)

// backlog is a broker with one large queue. This file has what can happen to it.
type backlog struct {
	broker   *broker
	kind     backlogKind
	key      string
	jobs     int
	sample   time.Duration // see EventOptions
	leader   *process.Process
	leaderID string
	survivor string // the address for bystanders: that of a follower, if there is one
	conns    []net.Conn

	began     time.Time // of the current event
	bursts    int       // that throughput has sent
	rateShare float64   // see EventResult
}

const (
	fillers     = 4             // connections that add the backlog
	scoreStride = 2_654_435_761 // a prime above any backlog, so that each score below the backlog occurs once, in a scattered order
	burstJobs   = 1000          // so few that the last burst ends soon after a rewrite
)

func newBacklog(ctx context.Context, o *EventOptions, kind backlogKind, jobs int) (*backlog, error) {
	s := System{Name: "disqo", kind: kinds["disqo-primary"], path: o.Server}
	s.kind.args = func(port int, dir, policy string) []string { return append(ample(port, dir, policy), kind.args...) }
	nodes, err := s.start(ctx, o.Dir, everySecond, kind.nodes)
	if err != nil {
		return nil, err
	}
	leader := slices.Index(nodes.addrs, nodes.loaded[0])
	b := &backlog{
		broker: nodes, kind: kind, key: "large", jobs: jobs, sample: o.Sample,
		leader: nodes.procs[leader], survivor: nodes.addrs[(leader+1)%kind.nodes],
	}
	if b.leaderID, err = process.Ask(ctx, b.leader.Addr, "CLUSTER", "MYID"); err == nil {
		err = b.fill(ctx)
	}
	if err == nil {
		_, err = b.awaitIdle(ctx)
	}
	if err != nil {
		b.end()
		return nil, err
	}
	return b, nil
}

func (b *backlog) end() {
	b.broker.end()
	closeAll(b.conns)
}

// connect opens a connection that lasts until end.
func (b *backlog) connect(ctx context.Context, addr, database string) (*respconn.Conn, error) {
	c, err := respconn.Dial(ctx, addr, eventTimeout)
	if err != nil {
		return nil, err
	}
	b.conns = append(b.conns, c)
	_, err = c.Do("SELECT", database)
	return c, err
}

func (b *backlog) fill(ctx context.Context) error {
	var filling sync.WaitGroup
	var errs [fillers]error
	for i := range fillers {
		c, err := b.connect(ctx, b.leader.Addr, b.kind.database)
		if err != nil {
			errs[i] = err
			break
		}
		filling.Go(func() { errs[i] = b.add(c, b.jobs*i/fillers, b.jobs*(i+1)/fillers) })
	}
	filling.Wait()
	return errors.Join(errs[:]...)
}

// add adds the jobs with the numbers from first to before end.
func (b *backlog) add(c *respconn.Conn, first, end int) error {
	for ; first < end; first += pipelineMax {
		batch := min(pipelineMax, end-first)
		for i := range batch {
			score := strconv.FormatInt(int64(first+i)*scoreStride%int64(b.jobs), 10)
			b.kind.add(c, b.key, score, score+"-"+typicalJob[len(score)+1:])
		}
		if err := c.Flush(); err != nil {
			return err
		}
		for range batch {
			if _, err := c.Reply(); err != nil {
				return fmt.Errorf("adding the backlog: %w", err)
			}
		}
	}
	return nil
}

// send returns the cause of an event that is a command to the leader. $key is the backlog, and $tenth a tenth of its jobs.
func send(command string) func(*backlog, context.Context) error {
	return func(b *backlog, ctx context.Context) error {
		c, err := b.connect(ctx, b.leader.Addr, b.kind.database)
		if err != nil {
			return err
		}
		values := strings.NewReplacer("$key", b.key, "$tenth", strconv.Itoa(keepsTenth.left(b.jobs)))
		_, err = c.Do(strings.Fields(values.Replace(command))...)
		return err
	}
}

func (b *backlog) rename(ctx context.Context) error {
	err := send("RENAME $key renamed")(b, ctx)
	b.key = "renamed"
	return err
}

func (b *backlog) stopLeader(context.Context) error { return b.leader.Stop() }

func (b *backlog) killLeader(context.Context) error {
	b.leader.Kill()
	return nil
}

// rewrite rewrites the AOF under full load, and compares the throughput with that just before.
func (b *backlog) rewrite(ctx context.Context) error {
	before, err := b.throughput(ctx, func() (bool, error) { return time.Since(b.began) > 2*b.sample, nil })
	if err != nil {
		return err
	}
	c, err := b.connect(ctx, b.leader.Addr, b.kind.database)
	if err != nil {
		return err
	}
	b.began = time.Now()
	if _, err := c.Do("BGREWRITEAOF"); err != nil {
		return err
	}
	during, err := b.throughput(ctx, func() (bool, error) {
		info, err := c.DoText("INFO", "persistence")
		if err == nil && process.Field(info, "aof_last_bgrewrite_status") != "ok" {
			err = fmt.Errorf("the rewrite failed:\n%s", b.broker.log())
		}
		return process.Field(info, "aof_rewrite_in_progress") == "0", err
	})
	b.rateShare = during / before
	return err
}

// throughput produces and consumes bursts of jobs until done returns true. It returns the jobs per second.
func (b *backlog) throughput(ctx context.Context, done func() (bool, error)) (float64, error) {
	began := time.Now()
	for jobs := burstJobs; ; jobs += burstJobs {
		b.bursts++ // each has its own queue, because the node may not yet have noticed that the previous workers are gone
		o := load.Options{Addrs: b.broker.loaded, Queue: fmt.Sprint(queue, b.bursts), Jobs: burstJobs, Timeout: eventTimeout}
		if _, err := load.Run(ctx, o, "both"); err != nil {
			return 0, err
		}
		if ok, err := done(); ok || err != nil {
			return float64(jobs) / time.Since(began).Seconds(), err
		}
	}
}

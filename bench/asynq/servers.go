package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/disqo/disqo/server/tests/process"
)

// system is where the jobs are. Its values are the first argument of the scripts in programs.
type system string

const (
	onDisqo system = "disqo"
	onRedis system = "redis"

	// These are on Disqo as well.
	asTasks system = "tasks"
	asJobs  system = "jobs"
	asSteps system = "steps"
	atLimit system = "limit" // no program runs; the rate follows from the time of a PING
)

const (
	host      = "127.0.0.1"
	busOffset = 10_000 // from the port for clients to that of the cluster bus

	delayError = 500 * time.Microsecond // by which a PING may take longer than the delay
)

// setup is a column of the table.
type setup struct {
	nodes int
	delay time.Duration // of a round trip, for clients and between nodes
}

func (s setup) String() string {
	name := map[int]string{1: "one node", 3: "three nodes"}[s.nodes]
	if s.delay == 0 {
		return name + ", loopback"
	}
	return fmt.Sprintf("%s, %g ms", name, s.delay.Seconds()*1000)
}

// servers are the processes of one run. Programs use the first.
type servers struct {
	setup
	dir       string
	processes []*process.Process
	addrs     []string // behind the delay
	stopRelay func()   // nil: there is none
}

// start starts Disqo with its defaults, or Redis with an AOF. Further servers are nodes of the cluster, or replicas for
// which Redis does not wait.
func (s *servers) start(ctx context.Context, kind system) (err error) {
	if s.dir, err = process.WorkDir("", "packages"); err != nil {
		return err
	}
	if err := s.launch(ctx, kind); err != nil {
		return err
	}
	if kind == onRedis {
		err = await(ctx, func() error { return s.checkReplicas(ctx) })
	} else {
		err = s.join(ctx)
	}
	if err != nil || s.delay == 0 {
		return err
	}
	checking, cancel := context.WithTimeout(ctx, time.Minute) // a busy machine may need several attempts
	defer cancel()
	return await(checking, func() error { return s.checkDelay(ctx, kind) })
}

// launch starts the servers, and the relay through which they are reached.
func (s *servers) launch(ctx context.Context, kind system) (err error) {
	var ports [][2]int // on which each server listens, and at which it is reached
	routes := map[int]int{}
	for range s.nodes {
		own := process.FreePort()
		public := own
		if s.delay > 0 {
			public = process.FreePort()
			routes[public] = own
		}
		ports = append(ports, [2]int{own, public})
	}
	if s.delay > 0 {
		if s.stopRelay, err = (network{s.delay, routes}).start(ctx); err != nil {
			return err
		}
	}
	for _, p := range ports {
		if err := s.add(ctx, kind, p[0], p[1]); err != nil {
			return err
		}
	}
	return nil
}

func (s *servers) add(ctx context.Context, kind system, own, public int) error {
	dir, err := os.MkdirTemp(s.dir, "")
	if err != nil {
		return err
	}
	prog := process.Program{Path: *server, Addr: net.JoinHostPort(host, strconv.Itoa(own))}
	if kind != onRedis {
		prog.Args = process.Flags(host, own, dir,
			"--advertise-port", strconv.Itoa(public), "--advertise-bus-port", strconv.Itoa(public+busOffset))
	} else {
		if prog.Path, err = exec.LookPath("redis-server"); err != nil {
			return err
		}
		prog.Args = process.Flags(host, own, dir, "--appendonly", "yes", "--save", "", "--repl-diskless-sync-delay", "0")
		prog.Serves = process.Accepts
		if len(s.addrs) > 0 {
			prog.Args = append(prog.Args, "--replicaof", host, strings.TrimPrefix(s.addrs[0], host+":"))
		}
	}
	p, err := process.Start(ctx, prog)
	if err != nil {
		return err
	}
	s.processes = append(s.processes, p)
	s.addrs = append(s.addrs, net.JoinHostPort(host, strconv.Itoa(public)))
	return nil
}

// join makes a cluster. It puts the leader first, like the primary of Redis, or with -follower another node.
func (s *servers) join(ctx context.Context) error {
	for _, addr := range s.addrs[1:] {
		if _, err := process.Ask(ctx, s.addrs[0], "CLUSTER", "MEET", host, strings.TrimPrefix(addr, host+":")); err != nil {
			return err
		}
	}
	if err := await(ctx, func() error { return process.CheckReadyAt(ctx, s.addrs...) }); err != nil || s.nodes == 1 {
		return err
	}
	leader := slices.IndexFunc(s.addrs, func(addr string) bool {
		id, _ := process.Ask(ctx, addr, "CLUSTER", "MYID")
		info, _ := process.Ask(ctx, addr, "INFO", "cluster")
		return id != "" && process.Field(info, "cluster_leader") == id
	})
	if leader < 0 {
		return fmt.Errorf("none of %v leads", s.addrs)
	}
	first := leader
	if *follower {
		first = (leader + 1) % s.nodes
	}
	s.addrs = slices.Concat(s.addrs[first:], s.addrs[:first])
	return nil
}

// checkDelay times a PING, and in a cluster of Disqo also an add, which must cross the delay between nodes too.
func (s *servers) checkDelay(ctx context.Context, kind system) error {
	ping, err := timeOf(ctx, s.addrs[0], "PING")
	if err != nil {
		return err
	}
	if ping < s.delay || ping > s.delay+delayError {
		return fmt.Errorf("a PING takes %s instead of %s", ping, s.delay)
	}
	if kind == onRedis || s.nodes == 1 {
		return nil
	}
	add, err := timeOf(ctx, s.addrs[0], "ADDJOB", "delay", "", "0")
	if err == nil && add < 2*s.delay {
		return fmt.Errorf("an add takes only %s, so the nodes bypass the delay", add)
	}
	return err
}

func (s *servers) checkReplicas(ctx context.Context) error {
	info, err := process.Ask(ctx, s.addrs[0], "INFO", "replication")
	if online := strings.Count(info, "state=online"); err == nil && online < len(s.addrs)-1 {
		return fmt.Errorf("only %d replicas are online", online)
	}
	return err
}

func (s *servers) stop() {
	for _, p := range s.processes {
		p.Kill()
	}
	if s.stopRelay != nil {
		s.stopRelay()
	}
	_ = os.RemoveAll(s.dir) // it is among the temporary files
}

// await repeats a check until it succeeds, or ctx ends.
func await(ctx context.Context, check func() error) error {
	for {
		err := check()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(20 * time.Millisecond):
		}
	}
}

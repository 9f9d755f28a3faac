package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/disqo/disqo/server/tests/process"
)

const (
	host      = "127.0.0.1"
	image     = "disqo-bench-empty"
	dataDir   = "/data"
	cpuPeriod = 20_000 // microseconds

	patience = 2 * time.Minute // for a cluster to start or end, and for a load to drain
)

// system is a broker that can be measured.
type system interface {
	program() string
	args(c *cluster, n node) []string
	ready(ctx context.Context, c *cluster) error

	// sent returns the messages and bytes that a node has sent to the others.
	sent(ctx context.Context, n node) (messages, bytes float64, err error)

	// prepare makes a queue ready for use.
	prepare(ctx context.Context, c *cluster, s setup, queue string) error

	// connect makes a client that begins with the first address.
	connect(ctx context.Context, s setup, addrs []string) (connection, error)
}

// connection is a client of a system. Many goroutines use it at once.
type connection interface {
	add(ctx context.Context, queue string, number int64) error

	// work calls handle for each job and acknowledges it, until ctx ends.
	work(ctx context.Context, queue string, handlers int, handle func()) error

	close()
}

// cluster has the containers of a system.
type cluster struct {
	system system
	nodes  []node
}

type node struct {
	port               int
	routePort, monitor int // only NATS uses these ports
	container, pid     string
}

func address(port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

func (c *cluster) addrs() (all []string) {
	for _, n := range c.nodes {
		all = append(all, address(n.port))
	}
	return all
}

// makeImage builds an image without programs, into which a broker is mounted.
func makeImage(ctx context.Context) error {
	_, err := docker(ctx, "FROM scratch\nENTRYPOINT [\"/program\"]\n", "build", "--quiet", "--tag", image, "-")
	return err
}

func docker(ctx context.Context, input string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "docker", args...)
	var complaint strings.Builder
	cmd.Stdin = strings.NewReader(input)
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("docker %s: %w: %s", args[0], err, complaint.String())
	}
	return strings.TrimSpace(string(out)), nil
}

func startCluster(ctx context.Context, sys system, size int) (*cluster, error) {
	c := &cluster{system: sys}
	for range size {
		c.nodes = append(c.nodes, node{port: process.FreePort(), routePort: process.FreePort(), monitor: process.FreePort()})
	}
	if err := c.start(ctx); err != nil {
		return nil, errors.Join(err, c.remove())
	}
	return c, nil
}

func (c *cluster) start(ctx context.Context) error {
	program, err := filepath.Abs(c.system.program())
	if err == nil {
		_, err = os.Stat(program)
	}
	if err != nil {
		return err
	}
	for i := range c.nodes {
		n := &c.nodes[i]
		n.container = fmt.Sprintf("disqo-bench-%d-%d", os.Getpid(), n.port)
		args := []string{
			"run", "--detach", "--name", n.container, "--network", "host", "--tmpfs", dataDir, "--volume", program + ":/program:ro",
			"--cpu-period", strconv.Itoa(cpuPeriod), "--cpu-quota", strconv.Itoa(int(*cpu * cpuPeriod)), "--env", "GOMAXPROCS=1", image,
		}
		if _, err := docker(ctx, "", append(args, c.system.args(c, *n)...)...); err != nil {
			return err
		}
		if n.pid, err = docker(ctx, "", "inspect", "--format", "{{.State.Pid}}", n.container); err != nil {
			return err
		}
	}
	return retry(ctx, func() error { return c.system.ready(ctx, c) })
}

// remove ends the containers, also after a signal.
func (c *cluster) remove() error {
	args := []string{"rm", "--force"}
	for _, n := range c.nodes {
		if n.container != "" {
			args = append(args, n.container)
		}
	}
	if len(args) == 2 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	_, err := docker(ctx, "", args...)
	return err
}

// retry calls try until it succeeds. If that takes too long, it returns the last error.
func retry(ctx context.Context, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		if err := try(); err == nil || !pause(ctx, 200*time.Millisecond) {
			return err
		}
	}
}

// pause waits for some time, and returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// cpuSeconds returns the processor time that a node has used.
func (n node) cpuSeconds() (float64, error) {
	threads, err := filepath.Glob("/proc/" + n.pid + "/task/*/schedstat")
	if err != nil || len(threads) == 0 {
		return 0, fmt.Errorf("cannot read the CPU time of %s: it has ended, or Docker runs on another machine", n.container)
	}
	var sum float64
	for _, file := range threads {
		text, err := os.ReadFile(file)
		if err != nil {
			return 0, err
		}
		var nanoseconds float64
		if _, err := fmt.Sscan(string(text), &nanoseconds); err != nil {
			return 0, fmt.Errorf("%s: %w", file, err)
		}
		sum += nanoseconds / 1e9
	}
	return sum, nil
}

package torture

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/resp/respconn"
	"github.com/disqo/disqo/server/tests/process"
)

// clusterNode is a node with its address, its files and its process.
type clusterNode struct {
	index int
	ip    string
	port  atomic.Int32     // for clients; a new node in its place has another
	dir   string           // its directory
	log   *os.File         // its output, in a file beside the directory
	proc  *process.Process // nil while the node does not run
}

// addr returns the address for clients, as host:port.
func (n *clusterNode) addr() string { return net.JoinHostPort(n.ip, strconv.Itoa(int(n.port.Load()))) }

// nodes is a cluster on this machine.
type nodes struct {
	local      []string // the option that limits a command to one node, if the broker has it; meet sets it
	path       string   // path of the binary
	directives []string
	security   *process.Security // nil without ClusterOptions.Secure
	net        nodeNetwork
	all        []*clusterNode
	lost       []string // ids of the nodes that were replaced and that the others still know
}

// startNodes starts a cluster for a kind of fault and waits until each node reaches all others. The nodes have their
// files below dir. The caller must call close.
func startNodes(ctx context.Context, o *ClusterOptions, fault, dir string) (ns *nodes, err error) {
	ns = &nodes{directives: o.Directives}
	defer func() {
		if err != nil {
			ns.close()
		}
	}()
	if ns.path, err = exec.LookPath(o.Server); err != nil {
		return ns, fmt.Errorf("bench: %w", err)
	}
	if ns.path, err = filepath.Abs(ns.path); err != nil { // the nodes start in another directory
		return ns, fmt.Errorf("bench: %w", err)
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return ns, fmt.Errorf("bench: %w", err)
	}
	if fault == replacing {
		ns.net = loopback{}
		ns.directives = slices.Concat(o.Directives, replaceDirectives(ctx, ns.path, o.ReplaceEvery))
	} else if ns.net, err = newNetwork(o.Nodes); err != nil {
		return ns, err
	}
	if o.Secure {
		var ips []string
		for i := range o.Nodes {
			ips = append(ips, ns.net.addr(i))
		}
		if ns.security, err = process.NewSecurity(dir, ips...); err != nil {
			return ns, fmt.Errorf("bench: %w", err)
		}
	}
	for i := range o.Nodes {
		n := &clusterNode{index: i, ip: ns.net.addr(i), dir: filepath.Join(dir, fmt.Sprintf("node%d", i+1))}
		n.port.Store(ns.net.port())
		if n.log, err = os.Create(n.dir + ".log"); err != nil {
			return ns, fmt.Errorf("bench: %w", err)
		}
		ns.all = append(ns.all, n)
		if err = ns.start(ctx, i); err != nil {
			return ns, err
		}
	}
	if err = ns.meet(ctx); err != nil {
		return ns, err
	}
	return ns, ns.awaitSafe(ctx) // the last nodes get their votes some seconds after they have joined
}

// close ends all nodes and the network.
func (ns *nodes) close() {
	for _, n := range ns.all {
		ns.kill(n.index)
		_ = n.log.Close()
	}
	if ns.net != nil {
		ns.net.close()
	}
}

// start starts node i and does not wait for it. The node ends with ctx.
func (ns *nodes) start(ctx context.Context, i int) error {
	n := ns.all[i]
	if err := os.MkdirAll(n.dir, 0o755); err != nil {
		return fmt.Errorf("bench: %w", err)
	}
	port := int(n.port.Load())
	p, err := process.Launch(ctx, process.Program{
		Path: ns.path, Args: process.Flags(n.ip, port, n.dir, slices.Concat(ns.security.Flags(port), ns.directives)...), Dir: n.dir, Addr: n.addr(),
		Output: n.log, Start: func(c *exec.Cmd) error { return ns.net.start(i, c) },
	})
	if err != nil {
		return err
	}
	n.proc = p
	return nil
}

// kill ends node i with SIGKILL if it runs.
func (ns *nodes) kill(i int) {
	if n := ns.all[i]; n.proc != nil {
		n.proc.Kill()
		n.proc = nil
	}
}

// ended returns an error if a node ended by itself.
func (ns *nodes) ended() error {
	for _, n := range ns.all {
		if n.proc == nil {
			continue
		}
		select {
		case <-n.proc.Exited():
			return fmt.Errorf("bench: node %d ended by itself with %v; its log ends:\n%s", n.index+1, n.proc.Cmd.ProcessState, n.proc.Log())
		default:
		}
	}
	return nil
}

// nodesPoll is the time between two checks of the processes.
const nodesPoll = 50 * time.Millisecond

// wait waits for d. It returns an error if a node ends by itself. It calls look at each check.
func (ns *nodes) wait(ctx context.Context, d time.Duration, look func()) error {
	tick := time.NewTicker(nodesPoll)
	defer tick.Stop()
	for begun := time.Now(); time.Since(begun) < d; {
		look()
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
		if err := ns.ended(); err != nil {
			return err
		}
	}
	return nil
}

// terminate ends node i with SIGTERM. It returns an error if the node does not end in time or with success.
func (ns *nodes) terminate(i int) error {
	if err := ns.ended(); err != nil {
		return err
	}
	p := ns.all[i].proc
	ns.all[i].proc = nil
	if err := p.Stop(); err != nil {
		return fmt.Errorf("bench: stopping node %d: %w", i+1, err)
	}
	return nil
}

// awaitSafe waits until the cluster can lose any one node. A broker without CLUSTER CANSTOP has no objections.
func (ns *nodes) awaitSafe(ctx context.Context) error {
	return ns.until(ctx, func() error {
		_, err := ns.ask(ctx, 0, "CLUSTER", "CANSTOP")
		if reply, ok := errors.AsType[resp.ErrorReply](err); ok && strings.HasPrefix(string(reply), "ERR ") {
			return nil
		}
		return err
	})
}

// restart is the manual's rolling restart. It ends each of the nodes with SIGTERM as soon as that is safe, starts it again, and waits
// until it reaches all others.
func (ns *nodes) restart(ctx context.Context, list []int) error {
	for _, i := range list {
		if err := ns.awaitSafe(ctx); err != nil {
			return err
		}
		if err := ns.terminate(i); err != nil {
			return err
		}
		if err := ns.start(ctx, i); err != nil {
			return err
		}
		if err := ns.until(ctx, func() error { return ns.checkAll(ctx) }); err != nil {
			return err
		}
	}
	return nil
}

// causeFault causes a fault.
func (ns *nodes) causeFault(ctx context.Context, s *faultPlan) error {
	var errs []error
	if len(s.cut) > 0 {
		errs = append(errs, ns.net.cut(s.cut))
	}
	if len(s.block) > 0 {
		errs = append(errs, ns.net.block(s.block, true))
	}
	for _, i := range s.kill {
		ns.kill(i)
	}
	for _, i := range s.freeze {
		errs = append(errs, freeze(ns.all[i].proc, true))
	}
	for _, i := range s.replace {
		errs = append(errs, ns.remove(ctx, i))
	}
	return errors.Join(append(errs, ns.restart(ctx, s.restart))...)
}

// heal ends a fault.
func (ns *nodes) heal(ctx context.Context, s *faultPlan) error {
	var errs []error
	if len(s.cut) > 0 {
		errs = append(errs, ns.net.cut(nil))
	}
	if len(s.block) > 0 {
		errs = append(errs, ns.net.block(s.block, false))
	}
	for _, i := range slices.Concat(s.kill, s.replace) {
		errs = append(errs, ns.start(ctx, i))
	}
	for _, i := range s.freeze {
		errs = append(errs, freeze(ns.all[i].proc, false))
	}
	if len(s.replace) > 0 {
		errs = append(errs, ns.meet(ctx))
	}
	return errors.Join(errs...)
}

// dial connects a client to node i.
func (ns *nodes) dial(ctx context.Context, i int, timeout time.Duration) (*respconn.Conn, error) {
	c, err := ns.net.dial(ctx, ns.all[i].addr(), timeout)
	if err != nil {
		return nil, err
	}
	return ns.security.LogIn(c)
}

// ask sends a command to node i over a new connection. It returns the reply, a string or an integer, as text.
func (ns *nodes) ask(ctx context.Context, i int, args ...string) (string, error) {
	c, err := ns.dial(ctx, i, process.AskTimeout)
	if err != nil {
		return "", err
	}
	defer c.Close()
	return c.DoText(args...)
}

// queueLength returns how many jobs are queued at one node.
func (ns *nodes) queueLength(ctx context.Context, i int) (string, error) {
	return ns.ask(ctx, i, append([]string{"QLEN", clusterQueue}, ns.local...)...)
}

// meet connects the nodes to one cluster and waits until each node reaches all others.
func (ns *nodes) meet(ctx context.Context) error {
	serves := func(i int) error {
		_, err := ns.queueLength(ctx, i)
		return err
	}
	if err := ns.until(ctx, func() error { return ns.every(serves) }); err != nil {
		return err
	}
	if _, err := ns.ask(ctx, 0, "QLEN", clusterQueue, "LOCAL"); err == nil {
		ns.local = []string{"LOCAL"}
	}
	for _, n := range ns.all[1:] {
		if _, err := ns.ask(ctx, 0, "CLUSTER", "MEET", n.ip, strconv.Itoa(int(n.port.Load()))); err != nil {
			return fmt.Errorf("bench: CLUSTER MEET: %w", err)
		}
	}
	return ns.until(ctx, func() error { return ns.checkAll(ctx) })
}

// every calls do for each node until it returns an error.
func (ns *nodes) every(do func(i int) error) error {
	for i := range ns.all {
		if err := do(i); err != nil {
			return err
		}
	}
	return nil
}

// checkAll returns an error if check does for any node.
func (ns *nodes) checkAll(ctx context.Context) error {
	return ns.every(func(i int) error { return ns.check(ctx, i) })
}

// check returns an error unless node i reaches all others. It must know no further nodes, except lost ones.
func (ns *nodes) check(ctx context.Context, i int) error {
	ask := func(command ...string) (string, error) { return ns.ask(ctx, i, command...) }
	if len(ns.lost) > 0 {
		if text, err := ask("CLUSTER", "INFO"); err == nil && process.Field(text, "cluster_reachable_nodes") == strconv.Itoa(len(ns.all)-1) {
			return nil
		}
	}
	if err := process.CheckReady(ask, len(ns.all)); err != nil {
		return fmt.Errorf("node %d: %w", i+1, err)
	}
	return nil
}

// quietPoll is how often until asks.
const quietPoll = 20 * time.Millisecond

// until waits until holds returns nil. After process.StartTimeout it returns the last error. It also returns an error if a
// node ends by itself.
func (ns *nodes) until(ctx context.Context, holds func() error) error {
	tick := time.NewTicker(quietPoll)
	defer tick.Stop()
	begun := time.Now()
	for {
		err := holds()
		if err == nil {
			return nil
		}
		if ended := ns.ended(); ended != nil {
			return ended
		}
		if time.Since(begun) > process.StartTimeout {
			return fmt.Errorf("bench: after %s: %w", process.StartTimeout, err)
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

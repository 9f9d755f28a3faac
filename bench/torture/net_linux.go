package torture

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/disqo/disqo/server/resp/respconn"
	"github.com/disqo/disqo/server/tests/process"
)

// network is a virtual network for a cluster on one machine. Each node has its own network namespace with one
// interface. The other end of the interface is a port of a bridge in another namespace, the hub. Clients connect from
// the hub.
//
// Each node has a fixed table with the Ethernet addresses of the other nodes. To cut a link, the sender's entry for the
// receiver gets an address that nobody has. All packets in this direction are then lost, and nobody gets an error. This
// needs the ip command, but no packet filter.
//
// The namespaces have no names. They exist while this process has them open or a process runs in them. The kernel ends
// those processes with this one, so nothing remains.
type network struct {
	hub   *netns
	nodes []*netns
}

// hubAddr is the IP address of the clients.
const hubAddr = "10.231.0.254"

// newNetwork creates a network for at most clusterNodesMax nodes.
func newNetwork(nodes int) (f *network, err error) {
	f = &network{}
	defer func() {
		if err != nil {
			f.close()
			err = fmt.Errorf("bench: a network for the cluster: %w", err)
		}
	}()
	if f.hub, err = newNetns(); err != nil {
		return f, err
	}
	wires := []string{
		"link set lo up", "link add br0 type bridge", "link set br0 up", "address add " + hubAddr + "/24 dev br0",
	}
	for i := range nodes {
		ns, err := newNetns()
		if err != nil {
			return f, err
		}
		f.nodes = append(f.nodes, ns)
		wires = append(wires,
			fmt.Sprintf("link add n%d type veth peer name eth0 netns %s", i, ns.path()),
			fmt.Sprintf("link set n%d master br0 up", i))
	}
	if err = f.hub.ip(wires); err != nil {
		return f, err
	}
	for i, ns := range f.nodes {
		if err = ns.ip([]string{
			"link set lo up", "link set eth0 address " + etherAddr(i), "link set eth0 up",
			"address add " + f.addr(i) + "/24 dev eth0",
		}); err != nil {
			return f, err
		}
	}
	return f, f.cut(nil)
}

// close releases the namespaces.
func (f *network) close() {
	for _, ns := range append(f.nodes, f.hub) {
		if ns != nil {
			_ = ns.file.Close()
		}
	}
}

// addr returns the IP address of node i.
func (f *network) addr(i int) string { return fmt.Sprintf("10.231.0.%d", i+1) }

// port returns the port for clients. All nodes have the same.
func (f *network) port() int32 { return clusterPort }

// etherAddr returns the Ethernet address of node i. No node has the address for -1.
func etherAddr(i int) string { return fmt.Sprintf("02:e7:00:00:00:%02x", i+1) }

// cut cuts these links and restores all others.
func (f *network) cut(links []link) error {
	for from, ns := range f.nodes {
		var entries []string
		for to := range f.nodes {
			lladdr := etherAddr(to)
			if slices.Contains(links, link{from, to}) {
				lladdr = etherAddr(-1)
			}
			if to != from {
				entries = append(entries, fmt.Sprintf("neigh replace %s lladdr %s dev eth0 nud permanent", f.addr(to), lladdr))
			}
		}
		if err := ns.ip(entries); err != nil {
			return err
		}
	}
	return nil
}

// block stops or allows TCP packets to the cluster bus on these links. Replies in connections that were opened the
// other way still pass.
func (f *network) block(links []link, on bool) error {
	verb := "del"
	if on {
		verb = "add"
	}
	for _, l := range links {
		rule := fmt.Sprintf("rule %s to %s ipproto tcp dport %d blackhole", verb, f.addr(l.to), clusterBusPort)
		if err := f.nodes[l.from].ip([]string{rule}); err != nil {
			return err
		}
	}
	return nil
}

// clusterBusPort is the port on which the nodes talk to each other.
const clusterBusPort = clusterPort + 10000

// dial connects from the hub.
func (f *network) dial(ctx context.Context, addr string, timeout time.Duration) (c *respconn.Conn, err error) {
	err = f.hub.do(func() error {
		c, err = respconn.Dial(ctx, addr, timeout)
		return err
	})
	return c, err
}

// start starts a process in the namespace of node i.
func (f *network) start(i int, cmd *exec.Cmd) error {
	// The kernel sends this signal when the thread ends that started the process. Threads of the Go runtime do not end
	// while they are not locked.
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return f.nodes[i].do(cmd.Start)
}

// freeze stops the process, or continues it if stop is false.
func freeze(p *process.Process, stop bool) error {
	if stop {
		return p.Cmd.Process.Signal(syscall.SIGSTOP)
	}
	return p.Cmd.Process.Signal(syscall.SIGCONT)
}

// netns is a network namespace.
type netns struct{ file *os.File }

const ownNetns = "/proc/thread-self/ns/net"

func newNetns() (*netns, error) {
	ns := &netns{}
	return ns, onThread(func() (err error) {
		if err = unix.Unshare(unix.CLONE_NEWNET); err != nil {
			if errors.Is(err, unix.EPERM) {
				err = errors.New("a network namespace needs root, or CAP_SYS_ADMIN and CAP_NET_ADMIN")
			}
			return err
		}
		ns.file, err = os.Open(ownNetns)
		return err
	})
}

// path returns a path to the namespace. It is valid while the namespace is open in this process.
func (ns *netns) path() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), ns.file.Fd()) }

// do runs f in the namespace. Sockets and processes belong to the namespace if f creates them in its own goroutine.
func (ns *netns) do(f func() error) error {
	return onThread(func() error {
		if err := unix.Setns(int(ns.file.Fd()), unix.CLONE_NEWNET); err != nil {
			return err
		}
		return f()
	})
}

// ip runs commands of ip(8) in the namespace.
func (ns *netns) ip(commands []string) error {
	return ns.do(func() error {
		cmd := exec.Command("ip", "-batch", "-")
		cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
		out, err := cmd.CombinedOutput()
		if errors.Is(err, exec.ErrNotFound) {
			return fmt.Errorf("%w; it is in the package iproute2", err)
		}
		if err != nil {
			return fmt.Errorf("ip -batch: %w: %s", err, strings.TrimSpace(string(out)))
		}
		return nil
	})
}

// onThread runs f in a goroutine with its own thread, so that f can change the thread's namespace. Then it restores the
// namespace. If that fails, the thread ends with its goroutine.
func onThread(f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		home, err := os.Open(ownNetns)
		if err == nil {
			err = f()
			if unix.Setns(int(home.Fd()), unix.CLONE_NEWNET) == nil {
				runtime.UnlockOSThread()
			}
			_ = home.Close()
		}
		done <- err
	}()
	return <-done
}

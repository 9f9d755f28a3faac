//go:build integration

package disque

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/disqo/disqo/server/tests/servertest"
)

const (
	startTimeout = 30 * time.Second      // until a node replies to PING
	startPoll    = 10 * time.Millisecond // between two attempts to reach a node that starts
	startTries   = 20                    // how many ports are tried, because another program may take one first
	dialTimeout  = 5 * time.Second       // to connect to a node on this machine

	// The client ports are in this range, and the bus ports are 10,000 higher. The range is below the ports that the
	// kernel gives out for port 0, and apart from the ports of Disque's own test suite (from 25000).
	portFirst, portCount = 12000, 2900
	busOffset            = 10000
)

// otherServer returns the program to test instead of Disqo, or "".
func otherServer() string { return os.Getenv("DISQO_TEST_SERVER") }

// program returns the path of the program to test.
func program(t testing.TB) string {
	if path := otherServer(); path != "" {
		return path
	}
	return servertest.Binary(t)
}

// node is a broker in its own process. It can be killed, and started again with the same port and directory.
type node struct {
	program string
	work    string // the working directory of the process
	name    string // of the node's own directory, inside work
	port    int
	starts  int // how often it was started

	cmd    *exec.Cmd
	exited chan struct{} // closed when the process has ended
}

// newNode writes a configuration file, and starts a node on free ports.
func newNode(program, work, name string, directives ...string) (*node, error) {
	n := &node{program: program, work: work, name: name}
	if err := os.Mkdir(filepath.Join(work, name), 0o755); err != nil {
		return nil, err
	}
	var err error
	for range startTries {
		if n.port, err = freePort(); err != nil {
			return nil, err
		}
		lines := append([]string{"port " + strconv.Itoa(n.port), "dir ./" + name, "logfile log.txt", "loglevel notice"}, directives...)
		if err = os.WriteFile(filepath.Join(work, n.config()), []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			return nil, err
		}
		if err = n.start(); err == nil {
			return n, nil
		}
	}
	return nil, err
}

// config returns the path of the configuration file, relative to work.
func (n *node) config() string { return filepath.Join(n.name, "node.conf") }

func (n *node) addr() string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(n.port)) }

// alive reports whether the process was started and not killed.
func (n *node) alive() bool { return n.cmd != nil }

// crashed reports whether the process has ended without a kill.
func (n *node) crashed() bool {
	select {
	case <-n.exited:
		return true
	default:
		return false
	}
}

// launch starts the process. It does not wait for it.
func (n *node) launch() error {
	out, err := os.OpenFile(filepath.Join(n.work, n.name, "out.txt"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer func() { _ = out.Close() }() // the process has its own copy
	cmd, exited := exec.Command(n.program, n.config()), make(chan struct{})
	cmd.Dir, cmd.Stdout, cmd.Stderr = n.work, out, out
	if err := cmd.Start(); err != nil {
		return err
	}
	n.cmd, n.exited = cmd, exited
	n.starts++
	go func() {
		_ = cmd.Wait() // ready reports a process that ends too early
		close(exited)
	}()
	return nil
}

// ready waits until the node replies to PING.
func (n *node) ready() error {
	tick := time.NewTicker(startPoll)
	defer tick.Stop()
	for end := time.Now().Add(startTimeout); ; {
		err := n.ping()
		if err == nil {
			return nil
		}
		select {
		case <-n.exited:
			n.cmd = nil
			return fmt.Errorf("%s has ended during its start:\n%s", n.name, n.log())
		case <-tick.C:
		}
		if time.Now().After(end) {
			n.kill()
			return fmt.Errorf("%s is not ready after %s: %w\n%s", n.name, startTimeout, err, n.log())
		}
	}
}

// start starts the process and waits until it is ready.
func (n *node) start() error {
	if err := n.launch(); err != nil {
		return err
	}
	return n.ready()
}

// kill ends the process with SIGKILL, and waits until its port is free.
func (n *node) kill() {
	if !n.alive() {
		return
	}
	_ = n.cmd.Process.Kill()
	<-n.exited // SIGKILL always works
	n.cmd = nil
}

// ping sends an inline PING. It ends with the same unusual bytes as in Disque's own test suite.
func (n *node) ping() error {
	nc, err := net.DialTimeout("tcp", n.addr(), dialTimeout)
	if err != nil {
		return err
	}
	defer func() { _ = nc.Close() }()
	if err := nc.SetDeadline(time.Now().Add(dialTimeout)); err != nil {
		return err
	}
	if _, err := nc.Write([]byte("PING\r\n\n")); err != nil {
		return err
	}
	line, err := bufio.NewReader(nc).ReadString('\n')
	if err == nil && line != "+PONG\r\n" {
		err = fmt.Errorf("the reply to PING is %q", line)
	}
	return err
}

// log returns the last lines that the node wrote to its log, stdout and stderr.
func (n *node) log() string {
	const kept = 2 << 10
	var text strings.Builder
	for _, file := range []string{"log.txt", "out.txt"} {
		b, err := os.ReadFile(filepath.Join(n.work, n.name, file))
		if err != nil || len(b) == 0 {
			continue
		}
		fmt.Fprintf(&text, "--- %s/%s\n%s\n", n.name, file, b[max(0, len(b)-kept):])
	}
	return text.String()
}

// nextPort decides where the next search for a port starts.
var nextPort atomic.Int64

func init() { nextPort.Store(int64(os.Getpid()) * 37) }

// freePort returns a client port whose bus port is free too, for TCP and UDP.
func freePort() (int, error) {
	for range portCount {
		if port := portFirst + int(nextPort.Add(1)%portCount); free(port) {
			return port, nil
		}
	}
	return 0, errors.New("no free pair of ports")
}

func free(port int) bool {
	for _, p := range []int{port, port + busOffset} {
		l, err := net.Listen("tcp", ":"+strconv.Itoa(p))
		if err != nil {
			return false
		}
		_ = l.Close()
	}
	u, err := net.ListenPacket("udp", ":"+strconv.Itoa(port+busOffset))
	if err != nil {
		return false
	}
	_ = u.Close()
	return true
}

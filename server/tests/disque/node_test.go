//go:build integration

package disque

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/disqo/disqo/server/resp/respconn"
	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

const (
	startTimeout = 30 * time.Second // until a node replies to PING
	startTries   = 20               // how many ports are tried, because another program may take one first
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

	proc   *process.Process // the latest process
	killed bool
}

// newNode writes a configuration file, and starts a node on free ports.
func newNode(program, work, name string, directives ...string) (*node, error) {
	n := &node{program: program, work: work, name: name}
	if err := os.Mkdir(filepath.Join(work, name), 0o755); err != nil {
		return nil, err
	}
	var err error
	for range startTries {
		n.port = process.FreePort()
		lines := append([]string{"bind 127.0.0.1", "port " + strconv.Itoa(n.port), "dir ./" + name, "logfile log.txt", "loglevel notice"}, directives...)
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
func (n *node) alive() bool { return n.proc != nil && !n.killed }

// crashed reports whether the process has ended without a kill.
func (n *node) crashed() bool {
	select {
	case <-n.proc.Exited():
		return true
	default:
		return false
	}
}

// launch starts the process. It does not wait for it.
func (n *node) launch() error {
	p, err := process.Launch(context.Background(), process.Program{
		Path: n.program, Args: []string{n.config()}, Dir: n.work, Addr: n.addr(), Serves: ping,
		Start: func(cmd *exec.Cmd) error {
			cmd.Env = append(os.Environ(), "DISQO_PROFILE=disque") // Disque itself would refuse the directive
			return cmd.Start()
		},
	})
	if err != nil {
		return err
	}
	n.proc = p
	n.killed = false
	n.starts++
	return nil
}

// ready waits until the node replies to PING.
func (n *node) ready() error {
	if err := n.proc.WaitReady(context.Background(), startTimeout); err != nil {
		n.killed = true
		return fmt.Errorf("%s: %w\n%s", n.name, err, n.log())
	}
	return nil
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
	n.proc.Kill()
	n.killed = true
}

// ping sends an inline PING. It ends with the same unusual bytes as in Disque's own test suite.
func ping(ctx context.Context, addr string) error {
	c, err := respconn.Dial(ctx, addr, process.AskTimeout)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.Send([]byte("PING\r\n\n"), time.Now().Add(c.Timeout)); err != nil {
		return err
	}
	line, err := c.Raw()
	if err == nil && line != "+PONG\r\n" {
		err = fmt.Errorf("the reply to PING is %q", line)
	}
	return err
}

// log returns the last lines that the node wrote to its log, stdout and stderr.
func (n *node) log() string {
	const kept = 2 << 10
	tail := func(text string) string { return text[max(0, len(text)-kept):] }
	file, _ := os.ReadFile(filepath.Join(n.work, n.name, "log.txt")) // missing if the node ended early
	return fmt.Sprintf("--- %s/log.txt\n%s\n--- its output\n%s\n", n.name, tail(string(file)), tail(n.proc.Log()))
}

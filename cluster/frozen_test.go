//go:build unix && integration

package cluster

import (
	"flag"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// frozenEnv makes the test program the second process of TestFrozen. Its value is the directory of the node.
const frozenEnv = "DISQO_CLUSTER_TEST_NODE"

func TestMain(m *testing.M) {
	if dir := os.Getenv(frozenEnv); dir != "" {
		if err := runNode(dir); err != nil {
			log.Fatal(err)
		}
		return
	}
	// The tests mostly wait for timeouts, so several can run at the same time.
	if err := flag.Set("test.parallel", "4"); err != nil {
		log.Fatal(err)
	}
	m.Run()
}

// runNode prints the id and the port of a new node, and runs it until the standard input ends.
func runNode(dir string) error {
	identity, err := OpenIdentity(filepath.Join(dir, "nodes.conf"))
	if err != nil {
		return err
	}
	c, err := New(Options{
		Identity: identity, ClientPort: 7711, LoopbackOnly: true, NodeTimeout: func() time.Duration { return testTimeout },
		Log: slog.New(slog.DiscardHandler), OnChange: func() {}, OnLink: func(nc net.Conn) { _ = nc.Close() },
	})
	if err != nil {
		return err
	}
	if err := c.Start(); err != nil {
		return err
	}
	defer c.Close()
	fmt.Println(c.Members()[0].ID, c.BusPort())
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}

// A node whose process is stopped for long fails. It is back soon after the process continues.
func TestFrozen(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(os.Environ(), frozenEnv+"="+t.TempDir())
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	require.NoError(t, err)
	out, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	defer func() {
		_ = in.Close()
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}()
	var id string
	var port int
	_, err = fmt.Fscanln(out, &id, &port)
	require.NoError(t, err)
	nodes := startHastyNodes(t, 2)
	mesh(t, nodes)
	require.NoError(t, nodes[0].Meet("127.0.0.1", 7711, port))
	seen := func() bool { return nodes[0].sees(id) && nodes[1].sees(id) }
	eventually(t, "met", seen)
	require.NoError(t, cmd.Process.Signal(syscall.SIGSTOP))
	start := time.Now()
	for _, n := range nodes {
		eventually(t, "failed", func() bool { m, _ := n.find(id); return m.Failed })
	}
	t.Logf("failed after %v", time.Since(start))
	require.NoError(t, cmd.Process.Signal(syscall.SIGCONT))
	start = time.Now()
	eventually(t, "back", seen)
	t.Logf("back after %v", time.Since(start))
}

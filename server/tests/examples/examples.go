// Package examples runs the examples of the packages client and task against a broker in another process.
//
// It imports only the standard library, because each module that their tests import ends up in the go.sum of their users.
package examples

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"
)

// limit ends a broker that never becomes ready, or whose examples hang.
const limit = 10 * time.Minute

var readyLine = regexp.MustCompile(`addresses="?\[+([0-9.]+:\d+)`)

// Main builds and starts a broker, stores its address in addr, and runs the tests.
func Main(m *testing.M, addr *string) error {
	ctx, stop := context.WithTimeout(context.Background(), limit)
	defer stop()
	dir, err := os.MkdirTemp("", "disqo-examples")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	program := filepath.Join(dir, "disqo")
	out, err := exec.CommandContext(ctx, "go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", program, "github.com/disqo/disqo/cmd/disqo").CombinedOutput()
	if err != nil {
		return fmt.Errorf("cannot build the broker: %w: %s", err, out)
	}

	broker := exec.CommandContext(ctx, program, "--bind", "127.0.0.1", "--port", "any", "--dir", dir, "--procs", "4")
	log, err := broker.StdoutPipe()
	if err != nil {
		return err
	}
	broker.Stderr = broker.Stdout
	if err := broker.Start(); err != nil {
		return err
	}
	defer func() {
		stop()
		_ = broker.Wait() // it was killed
	}()
	*addr, err = address(log)
	if err != nil {
		return err
	}
	go func() { _, _ = io.Copy(io.Discard, log) }() // ends with the broker
	m.Run()
	return nil
}

// address reads a broker's log until that names the address for clients.
func address(log io.Reader) (string, error) {
	var seen string
	for lines := bufio.NewScanner(log); lines.Scan(); {
		if match := readyLine.FindStringSubmatch(lines.Text()); match != nil {
			return match[1], nil
		}
		seen += lines.Text() + "\n"
	}
	return "", fmt.Errorf("the broker ended before it was ready:\n%s", seen)
}

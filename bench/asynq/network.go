package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"time"

	"github.com/disqo/disqo/server/resp/respconn"
	"github.com/disqo/disqo/server/tests/process"
)

// network is what a relay does. The relay is this program in a process of its own, with the network in the variable relayVariable.
type network struct {
	RoundTrip time.Duration
	Routes    map[int]int // from the port at which a server is reached, to that on which it listens
}

const relayVariable = "DISQO_BENCH_RELAY"

// start returns when the relay listens.
func (n network) start(ctx context.Context) (stop func(), err error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	encoded, _ := json.Marshal(n) // it has only numbers
	cmd := exec.CommandContext(ctx, self)
	cmd.Env = append(cmd.Environ(), relayVariable+"="+string(encoded))
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	stop = func() {
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()
	}
	if _, err := out.Read(make([]byte, 1)); err != nil {
		stop()
		return nil, fmt.Errorf("the relay did not start: %w", err)
	}
	return stop, nil
}

// serveAsRelay is the other side of start.
func serveAsRelay(encoded string) error {
	var n network
	if err := json.Unmarshal([]byte(encoded), &n); err != nil {
		return err
	}
	return runRelay(n.RoundTrip, n.Routes, func() { fmt.Println() })
}

// timeOf returns the median time of a command.
func timeOf(ctx context.Context, addr string, command ...string) (time.Duration, error) {
	conn, err := respconn.Dial(ctx, addr, process.AskTimeout)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	times := make([]time.Duration, 21)
	for i := range times {
		began := time.Now()
		if _, err := conn.Do(command...); err != nil {
			return 0, err
		}
		times[i] = time.Since(began)
	}
	slices.Sort(times)
	return times[len(times)/2], nil
}

package process

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// CheckReady is the check by which all tests and benchmarks wait for a cluster. It returns nil if a node knows exactly size nodes,
// itself included, has ended its MEETs, is connected to all others, and waits for no vote. A cluster is ready when that holds for each of
// its nodes.
//
// ask sends a command to the node, and returns the reply as text. The check works for every release.
func CheckReady(ask func(command ...string) (string, error), size int) error {
	nodes, err := ask("CLUSTER", "NODES")
	if err != nil {
		return err
	}
	if known := strings.Count(nodes, "\n"); known != size {
		return fmt.Errorf("knows %d nodes instead of %d", known, size)
	}
	for line := range strings.Lines(nodes) {
		if strings.Contains(line, "handshake") || !strings.HasSuffix(line, " connected\n") {
			return fmt.Errorf("is not connected to %s", strings.TrimSpace(line))
		}
	}
	info, err := ask("CLUSTER", "INFO")
	if err != nil {
		return err
	}
	if reached := Field(info, "cluster_reachable_nodes"); reached != strconv.Itoa(size-1) {
		return fmt.Errorf("reaches %s of the %d other nodes", reached, size-1)
	}
	if size < 3 {
		return nil
	}
	if info, err = ask("INFO", "server"); err == nil && Field(info, "health") == "voting" {
		return errors.New("waits for a vote")
	}
	return err
}

// CheckReadyAt runs CheckReady for all nodes of a cluster.
func CheckReadyAt(ctx context.Context, addrs ...string) error {
	for _, addr := range addrs {
		ask := func(command ...string) (string, error) { return Ask(ctx, addr, command...) }
		if err := CheckReady(ask, len(addrs)); err != nil {
			return fmt.Errorf("the node at %s: %w", addr, err)
		}
	}
	return nil
}

// Joincluster connects running brokers to a cluster, and ends when the cluster is ready:
//
//	joincluster 127.0.0.1:7711 127.0.0.1:7712 127.0.0.1:7713
//
// It gives scripts and the tests of other languages the check that the tests in Go use, process.CheckReady.
package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"github.com/disqo/disqo/server/tests/process"
)

const pollEvery = 10 * time.Millisecond

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), process.StartTimeout)
	err := join(ctx, os.Args[1:])
	cancel()
	if err != nil {
		fmt.Fprintln(os.Stderr, "joincluster:", err)
		os.Exit(1)
	}
}

func join(ctx context.Context, addrs []string) error {
	if len(addrs) == 0 {
		return errors.New("name each node as host:port")
	}
	for _, addr := range addrs[1:] {
		if err := await(ctx, func() error { return meet(ctx, addrs[0], addr) }); err != nil {
			return err
		}
	}
	return await(ctx, func() error { return process.CheckReadyAt(ctx, addrs...) })
}

// meet introduces a node to the first one. It fails while either of them is starting.
func meet(ctx context.Context, first, other string) error {
	host, port, err := net.SplitHostPort(other)
	if err != nil {
		return err
	}
	info, err := process.Ask(ctx, other, "INFO", "cluster")
	if err != nil {
		return err
	}
	_, err = process.Ask(ctx, first, "CLUSTER", "MEET", host, port, process.Field(info, "cluster_bus_port"))
	return err
}

// await repeats try until it succeeds. If ctx ends before, it returns the last error.
func await(ctx context.Context, try func() error) error {
	for {
		err := try()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(pollEvery):
		}
	}
}

package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/process"
)

// disqo has its defaults, and its clients are those of the Go package.
type disqo struct {
	withoutRule bool // it has cluster-require-majority no
}

func (disqo) program() string { return *server }

func (d disqo) args(c *cluster, n node) []string {
	args := process.Flags(host, n.port, dataDir, "--procs", "1", "--maxmemory", "1gb", "--join", c.addrs()[0])
	if d.withoutRule {
		args = append(args, "--cluster-require-majority", "no")
	}
	return append(args, strings.Fields(*directives)...)
}

func (disqo) ready(ctx context.Context, c *cluster) error {
	if err := process.CheckReadyAt(ctx, c.addrs()...); err != nil {
		return err
	}
	reply, err := process.Ask(ctx, c.addrs()[0], "CLUSTER", "CANSTOP") // it also waits for the leader and the voters
	if err == nil && reply != "OK" {
		err = fmt.Errorf("the cluster is not ready: %s", reply)
	}
	return err
}

func (disqo) sent(ctx context.Context, n node) (messages, bytes float64, err error) {
	info, err := process.Ask(ctx, address(n.port), "INFO", "cluster")
	if err != nil {
		return 0, 0, err
	}
	messages, errMessages := strconv.ParseFloat(process.Field(info, "link_messages_sent"), 64)
	bytes, errBytes := strconv.ParseFloat(process.Field(info, "link_bytes_sent"), 64)
	return messages, bytes, errors.Join(errMessages, errBytes)
}

func (disqo) prepare(ctx context.Context, c *cluster, s setup, queue string) error {
	if !s.limited {
		return nil
	}
	_, err := process.Ask(ctx, c.addrs()[0], "QSET", queue, "ACTIVE", strconv.Itoa(unfinished))
	return err
}

func (disqo) connect(_ context.Context, s setup, addrs []string) (connection, error) {
	c := client.New(&redis.UniversalOptions{Addrs: addrs})
	c.Spread = s.spread
	return disqoClient{c, s.keys}, nil
}

type disqoClient struct {
	client *client.Client
	keys   bool
}

var body = make([]byte, bodySize)

func (c disqoClient) add(ctx context.Context, queue string, number int64) error {
	var options []client.Option
	if c.keys {
		options = append(options, client.Unique(strconv.FormatInt(number, 10), 0))
	}
	_, err := c.client.Add(ctx, queue, body, options...)
	return err
}

func (c disqoClient) work(ctx context.Context, queue string, handlers int, handle func()) error {
	w := client.Worker{Client: c.client, Queues: []string{queue}, Handlers: handlers, Handle: func(context.Context, *client.Job) error {
		handle()
		return nil
	}}
	return w.Run(ctx)
}

func (c disqoClient) close() { _ = c.client.Close() } // all its jobs are done

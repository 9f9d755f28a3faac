package main

// This file runs a broker inside the example, so that there is nothing to install. Your application does not need it: it connects to
// the program disqo.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/config"
)

// options are those of the program disqo. The second line limits the memory and disk space of a shop that is left running.
const options = `--bind 127.0.0.1 --port any --http-port any
	--maxmemory 64mb --aof-segment-size 4mb --auto-aof-rewrite-min-size 8mb`

// withBroker starts a broker in a temporary directory, and calls use with its address. When use returns, it stops the broker and
// removes the directory. The context of use also ends if the broker stops first.
func withBroker(ctx context.Context, use func(ctx context.Context, addr string) error) (err error) {
	dir, err := os.MkdirTemp("", "disqo-shop")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	set, err := config.Load(append(strings.Fields(options), "--dir", dir))
	if err != nil {
		return err
	}
	ready := make(chan struct{})
	broker, err := server.New(server.Options{
		Config: set, Build: server.Build{Version: "0.0.0"}, Embedded: true, Ready: func() { close(ready) },
		Log: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError})),
	})
	if err != nil {
		return err
	}

	// The broker outlives ctx, because a worker that stops still reports on its last tasks.
	serving, stopBroker := context.WithCancel(context.Background())
	ctx, stopUse := context.WithCancel(ctx)
	stopped := make(chan error, 1)
	go func() {
		stopped <- broker.Run(serving)
		stopUse()
	}()
	select {
	case <-ready:
		addr := broker.Addrs()[0].String()
		fmt.Printf("Dashboard: http://127.0.0.1:%d/\nBroker:    %s\nPress Ctrl-C to stop.\n", broker.HTTPPort, addr)
		err = use(ctx, addr)
	case <-ctx.Done():
	}
	stopBroker()
	return errors.Join(err, <-stopped)
}

// Command disqo-outbox turns the committed rows of a database table into jobs. docs/develop/outbox.md is its guide.
//
// It is a program of its own, so that the broker needs no database driver.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/cmd/disqo-outbox/relay"
	"github.com/disqo/disqo/cmd/disqo-outbox/table"
)

// version is that of the broker. A release sets it.
var version = "0.8.0"

// Exit codes.
const (
	cannotStart = 1
	wrongUsage  = 2
)

func main() {
	logging.Disable() // the client logs the same failures, once
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) (exitCode int) {
	o, err := parseOptions(args, stdout)
	switch {
	case errors.Is(err, flag.ErrHelp):
	case err != nil:
		fmt.Fprintf(stderr, "disqo-outbox: %v\nSee disqo-outbox --help.\n", err)
		return wrongUsage
	case o.version:
		fmt.Fprintln(stdout, "disqo-outbox", version)
	case o.schema:
		fmt.Fprint(stdout, o.location.Schema())
	default:
		if err := serve(ctx, o, slog.New(slog.NewTextHandler(stderr, nil))); err != nil && ctx.Err() == nil {
			fmt.Fprintln(stderr, "disqo-outbox:", err)
			if errors.Is(err, table.ErrMalformed) {
				return wrongUsage
			}
			return cannotStart
		}
	}
	return 0
}

// serve returns an error only if the relay cannot start.
func serve(ctx context.Context, o options, log *slog.Logger) error {
	outbox, err := table.Open(ctx, o.location, log)
	if err != nil {
		return err
	}
	defer outbox.Close()
	broker := client.New(&o.broker)
	broker.Log = log
	broker.NoDiscovery = o.noDiscovery
	broker.Spread = o.spread
	defer broker.Close()
	if err := checkBroker(ctx, broker, log); err != nil {
		return err
	}
	r := &relay.Relay{Table: outbox, Broker: broker, Log: log, KeyTime: o.keyTime}
	if o.http != "" {
		stop, err := serveStatus(o.http, r)
		if err != nil {
			return fmt.Errorf("--http: %w", err)
		}
		defer stop()
	}
	r.Run(ctx)
	return nil
}

// checkBroker finds a wrong login. A cluster that is down is no reason to stop, because the rows can wait.
func checkBroker(ctx context.Context, broker *client.Client, log *slog.Logger) error {
	_, err := broker.Do(ctx, "PING")
	if reply, ok := errors.AsType[redis.Error](err); ok {
		switch code, _, _ := strings.Cut(reply.Error(), " "); code {
		case "NOAUTH", "WRONGPASS", "DENIED":
			return fmt.Errorf("the broker refuses the relay: %w; check --user and DISQO_PASSWORD", err)
		}
	}
	if err != nil {
		log.Warn("the broker does not answer, so rows wait in the table; if it is running, check --to and --tls", "error", err)
	}
	return nil
}

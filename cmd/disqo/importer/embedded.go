package importer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/config"
)

// embeddedBroker is a broker in this process. It writes a new append-only file for the option --into.
type embeddedBroker struct {
	addr  string
	end   context.CancelFunc
	ended chan error
}

// embeddedStartMax is the most time that an embeddedBroker can take to load its log.
const embeddedStartMax = time.Minute

// startEmbedded starts a broker that keeps its jobs in dir. It creates dir if necessary. An append-only file can exist
// in dir only if resume is true.
func startEmbedded(build server.Build, dir string, resume bool, stderr io.Writer) (*embeddedBroker, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, fmt.Errorf("--into: %w", err)
	}
	set, err := config.Load([]string{
		"--dir", dir, "--appendonly", "yes", "--bind", "127.0.0.1", "--port", "any", "--cluster-port", "any",
		"--maxmemory", "0", "--max-job-size", "512mb",
	})
	if err != nil {
		return nil, fmt.Errorf("--into: %w", err)
	}
	aof := set.Get().AOFDir()
	if there, err := os.ReadDir(aof); len(there) > 0 && !resume {
		return nil, fmt.Errorf("--into: there is an append-only file in %s already: give a directory without one, or start a broker on it and import --to that", aof)
	} else if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("--into: %w", err)
	}
	ready := make(chan struct{})
	s, err := server.New(server.Options{
		Config: set, Log: slog.New(slog.NewTextHandler(stderr, &slog.HandlerOptions{Level: slog.LevelError})), Build: build,
		Ready: func() { close(ready) },
	})
	if err != nil {
		return nil, fmt.Errorf("--into: %w", err)
	}
	b := &embeddedBroker{addr: s.Addrs()[0].String(), ended: make(chan error, 1)}
	var ctx context.Context
	ctx, b.end = context.WithCancel(context.Background())
	go func() { b.ended <- s.Run(ctx) }()
	timeout := time.NewTimer(embeddedStartMax)
	defer timeout.Stop()
	select {
	case <-ready:
		return b, nil
	case err = <-b.ended:
		b.end()
		return nil, fmt.Errorf("--into: %w", err)
	case <-timeout.C:
		return nil, errors.Join(fmt.Errorf("--into: the append-only file in %s was not read within %v", aof, embeddedStartMax), b.stop())
	}
}

// stop ends the broker. If there is no error, all jobs are in the append-only file.
func (b *embeddedBroker) stop() error {
	b.end()
	return <-b.ended
}

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/disqo/disqo/cmd/disqo/client"
)

// The command import moves jobs, unlike import-disque, which copies them. The source itself records the progress: it has the jobs
// that are left. This file has the command line, move_run.go the steps, and move_target.go what the broker is sent.

const (
	moveUsage = `Usage: disqo import [options] beanstalk://host[:port]

Moves the jobs of a running beanstalkd into a running broker. Stop its producers
and workers first. The jobs keep tube, priority, TTR, order, burial and what is
left of their delay, and never expire. They get new numbers and counters. A paused
tube is paused in the broker too, until you resume it.

A job is deleted in the source only when the broker has it. After an interruption,
run the same command again.

`
	moveCodes = `
Exit codes: 0 done: the source is empty
            1 nothing was moved: wrong usage, no source, or no broker
            2 jobs are left in the source: run the same command again
`
)

// sources has the function that connects to a source, for each scheme of a URL.
var sources = map[string]func(context.Context, *url.URL) (source, error){"beanstalk": dialBeanstalkd}

// moveOptions are the options and the argument of import.
type moveOptions struct {
	client.Options
	from   *url.URL
	dryRun bool
}

// moveJobs is the command import. It returns an exit code.
func moveJobs(args []string, stdout, stderr io.Writer) int {
	o, err := parseMove(args)
	if errors.Is(err, flag.ErrHelp) {
		fmt.Fprint(stdout, moveUsage)
		client.Describe(stdout, moveFlags(new(moveOptions)))
		fmt.Fprint(stdout, moveCodes)
		return importDone
	}
	if err != nil {
		fmt.Fprintf(stderr, "disqo: import: %v; see disqo import --help\n", err)
		return importFailed
	}
	ctx, stop := untilSignal()
	defer stop()
	m := &mover{moveOptions: o, stdout: stdout, stderr: stderr, meter: newMeter("import", stderr, time.Now)}
	switch began, err := m.run(ctx); {
	case err == nil:
		return importDone
	case began:
		fmt.Fprintf(stderr, "disqo: import stopped: %v\nThe other jobs are still in the source. To go on, run the same command again.\n", err)
		return importStopped
	default:
		fmt.Fprintf(stderr, "disqo: import: nothing was moved: %v\n", err)
		return importFailed
	}
}

// moveFlags returns the options of import.
func moveFlags(o *moveOptions) *flag.FlagSet {
	f := brokerFlags("import", &o.Options)
	f.BoolVar(&o.dryRun, "dry-run", false, "only count the jobs of the source")
	return f
}

func parseMove(args []string) (*moveOptions, error) {
	o := new(moveOptions)
	words, err := client.Parse(moveFlags(o), args)
	if err != nil {
		return nil, err
	}
	if len(words) != 1 {
		return nil, errors.New("name one source, such as beanstalk://127.0.0.1:11300")
	}
	if o.from, err = url.Parse(words[0]); err != nil || sources[o.from.Scheme] == nil || o.from.Hostname() == "" {
		return nil, errors.New("the source must be beanstalk://host[:port] (for files of Disque, use disqo import-disque)")
	}
	return o, o.Complete()
}

package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/url"
	"time"

	"github.com/disqo/disqo/cmd/disqo/client"
)

// From beanstalkd, import moves jobs, unlike import-disque, which copies them. The source itself records the progress: it has the jobs
// that are left. This file has the command line, move_run.go the steps, and move_target.go what the broker is sent.
// For Redis, see redis_copy.go.

const (
	moveUsage = `Usage: disqo import [options] beanstalk://host[:port]
       disqo import [options] redis[s]://[user:password@]host[:port][/database]

Imports the queues of a running Redis or beanstalkd into a running broker. Stop
producers and workers first. After an interruption, run the same command again.

From Redis, it copies lists and sorted sets with their order, database and expiry
time, and reports the keys that it skips. It changes neither Redis nor keys that
the broker already has. Start workers only afterwards, because a key that they
empty would be copied again. Use rediss:// for TLS, and REDISCLI_AUTH for the
password. The list <key>.disqo-import marks a key that is not complete yet.

From beanstalkd, it moves the jobs: each is deleted there once the broker has it.
Jobs keep their tube, priority, TTR, order and remaining delay, and never expire.
Buried jobs stay buried. All get new numbers and counters. A paused tube stays
paused until you resume it.

`
	moveCodes = `
Exit codes: 0 done
            1 nothing was moved: wrong usage, no source, or no broker
            2 jobs or keys are left: run the same command again
`
)

// moveOptions are the options and the argument of import.
type moveOptions struct {
	client.Options
	from   *url.URL
	redis  redisOptions
	dryRun bool
}

func (o *moveOptions) fromRedis() bool { return o.from.Scheme == "redis" || o.from.Scheme == "rediss" }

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
	progress := newMeter("import", stderr, time.Now)
	run, left := (&mover{moveOptions: o, stdout: stdout, stderr: stderr, meter: progress}).run, "The other jobs are still in the source."
	if o.fromRedis() {
		run, left = (&copier{moveOptions: o, stdout: stdout, stderr: stderr, meter: progress}).run, "Redis is unchanged."
	}
	switch began, err := run(ctx); {
	case err == nil:
		return importDone
	case began:
		fmt.Fprintf(stderr, "disqo: import stopped: %v\n%s To go on, run the same command again.\n", err, left)
		return importStopped
	default:
		fmt.Fprintf(stderr, "disqo: import: nothing was moved: %v\n", err)
		return importFailed
	}
}

// moveFlags returns the options of import.
func moveFlags(o *moveOptions) *flag.FlagSet {
	f := brokerFlags("import", &o.Options)
	f.BoolVar(&o.dryRun, "dry-run", false, "count the jobs at the source, but import nothing")
	o.redis.flags(f)
	return f
}

var errNoSource = errors.New("the source must be beanstalk://host[:port] or redis[s]://host[:port], with any password percent-encoded " +
	"(for files of Disque, use disqo import-disque)")

func parseMove(args []string) (*moveOptions, error) {
	o := new(moveOptions)
	words, err := client.Parse(moveFlags(o), args)
	if err != nil {
		return nil, err
	}
	if len(words) != 1 {
		return nil, errors.New("name one source, such as redis://127.0.0.1:6379 or beanstalk://127.0.0.1:11300")
	}
	if o.from, err = url.Parse(words[0]); err != nil || o.from.Hostname() == "" {
		return nil, errNoSource
	}
	switch {
	case o.fromRedis():
		err = o.redis.complete(o.from)
	case o.from.Scheme != "beanstalk":
		err = errNoSource
	case o.redis != redisOptions{}:
		err = errors.New("--pattern and the --source options are only for Redis")
	}
	return o, cmp.Or(err, o.Complete())
}

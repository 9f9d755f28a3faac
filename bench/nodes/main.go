// Command nodes measures what more nodes give. It runs clusters of Disqo and of NATS JetStream in containers with the same CPU limit
// for each node, so that one machine can stand for many. It needs Linux and Docker. Run it with:
//
//	make more-nodes
//
// It is a module of its own, so that only this comparison needs the client of NATS.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

var (
	server     = flag.String("server", "../../bin/disqo", "path of the broker, linked statically")
	natsServer = flag.String("nats", "../../bin/nats-server", "path of nats-server, linked statically")
	directives = flag.String("directives", "", "further arguments of the broker, such as '--appendonly no'")
	sizeList   = flag.String("nodes", "3,5,9", "sizes of the clusters, separated by commas; ratios are to the first one")
	cpu        = flag.Float64("cpu", 0.1, "cores for each node; leave at least one core of the machine to the clients")
	callers    = flag.Int("callers", 32, "goroutines that add jobs in each service, and handlers of its worker")
	runs       = flag.Int("runs", 3, "how often each cell is measured, with a new cluster")
	warmUp     = flag.Duration("warm-up", 4*time.Second, "how long a load runs before it is measured")
	duration   = flag.Duration("time", 4*time.Second, "how long a load is measured")
	only       = flag.String("only", "", "regular expression that selects rows by their names")
)

const (
	nodesMin = 3 // each job has three copies
	nodesMax = 31
	cpuMin   = 0.05 // the kernel allows no quota below a millisecond
)

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// run writes the tables to standard output, and each measurement to standard error.
func run(ctx context.Context) error {
	sizes, err := parseSizes(*sizeList)
	if err != nil {
		return err
	}
	selects, err := regexp.Compile(*only)
	if err != nil {
		return fmt.Errorf("-only: %w", err)
	}
	chosen := slices.DeleteFunc(slices.Clone(setups), func(s setup) bool { return !selects.MatchString(s.name) })
	switch {
	case len(chosen) == 0:
		return fmt.Errorf("-only: no row matches %q", *only)
	case *runs < 1 || *callers < 1 || *duration <= 0 || *cpu < cpuMin:
		return fmt.Errorf("-runs, -callers and -time must be positive, and -cpu at least %g", cpuMin)
	}
	if err := makeImage(ctx); err != nil {
		return err
	}
	r := report{sizes: sizes, setups: chosen, samples: map[cell][]sample{}}
	for range *runs {
		for _, sys := range []system{disqo{}, disqo{withoutRule: true}, jetStream{}} {
			for _, size := range sizes {
				if err := measureCluster(ctx, sys, size, &r); err != nil {
					return err
				}
			}
		}
	}
	fmt.Print(r.String())
	return nil
}

func parseSizes(text string) (sizes []int, err error) {
	for item := range strings.SplitSeq(text, ",") {
		size, err := strconv.Atoi(strings.TrimSpace(item))
		if err != nil || size < nodesMin || size > nodesMax || slices.Contains(sizes, size) {
			return nil, fmt.Errorf("-nodes: give different numbers from %d to %d, such as 3,5,9", nodesMin, nodesMax)
		}
		sizes = append(sizes, size)
	}
	return sizes, nil
}

// measureCluster starts a cluster, and measures the setups of its system in turn.
func measureCluster(ctx context.Context, sys system, size int, r *report) (err error) {
	own := slices.DeleteFunc(slices.Clone(r.setups), func(s setup) bool { return s.system != sys })
	if len(own) == 0 {
		return nil
	}
	c, err := startCluster(ctx, sys, size)
	if err != nil {
		return fmt.Errorf("%s, %d nodes: %w", own[0].name, size, err)
	}
	defer func() { err = errors.Join(err, c.remove()) }()
	for i, s := range own {
		got, err := s.measure(ctx, c, fmt.Sprintf("load%d", i))
		if err != nil {
			return fmt.Errorf("%s, %d nodes: %w", s.name, size, err)
		}
		fmt.Fprintf(os.Stderr, "%s, %d nodes: %s\n", s.name, size, got)
		at := cell{s.name, size}
		r.samples[at] = append(r.samples[at], got)
	}
	return nil
}

// Command asynq compares Disqo's packages with the libraries that keep their jobs in Redis: asynq, Sidekiq, the Redis drivers
// of Celery and Laravel, and a plain list. It prints Disqo's rate as a multiple of theirs, and the rate of tasks as a multiple of that of
// plain jobs. A relay delays all connections, like a network between machines.
// Run it with:
//
//	make against-libraries
//
// It is a module of its own, so that only this comparison needs asynq.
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
	"strings"
	"syscall"
	"time"
)

var (
	server   = flag.String("server", "../../bin/disqo", "path of the broker")
	pairs    = flag.Int("pairs", 5, "how often each program runs with both systems")
	only     = flag.String("only", "", "regular expression that selects programs by their names")
	nodes    = flag.Int("nodes", 3, "1 or 3")
	delays   = flag.String("delays", "1ms,5ms,0", "times of a round trip, for clients and between nodes; each is a column")
	follower = flag.Bool("follower", false, "connect the programs to a node that is not the leader")
	share    = flag.Float64("jobs", 1, "multiple of each program's usual number of jobs")
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run() error {
	if encoded := os.Getenv(relayVariable); encoded != "" {
		return serveAsRelay(encoded)
	}
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	return printTable(ctx)
}

// parseSetups returns the columns that the flags select.
func parseSetups() (setups []setup, err error) {
	if *nodes != 1 && *nodes != 3 {
		return nil, errors.New("-nodes must be 1 or 3")
	}
	for word := range strings.SplitSeq(*delays, ",") {
		delay, err := time.ParseDuration(strings.TrimSpace(word))
		if err != nil || delay < 0 {
			return nil, fmt.Errorf("-delays has %q: give times such as 1ms,5ms,0", word)
		}
		setups = append(setups, setup{*nodes, delay})
	}
	return setups, nil
}

// printTable writes the table to standard output, and the rates of each pair to standard error.
func printTable(ctx context.Context) error {
	selects, err := regexp.Compile(*only)
	if err != nil {
		return fmt.Errorf("-only: %w", err)
	}
	if *pairs < 1 || *share <= 0 {
		return errors.New("-pairs and -jobs must be positive")
	}
	setups, err := parseSetups()
	if err != nil {
		return err
	}
	table := "| program |"
	for _, s := range setups {
		table += fmt.Sprintf(" %s |", s)
	}
	table += "\n|---|" + strings.Repeat("--:|", len(setups)) + "\n"
	for _, p := range programs {
		if !selects.MatchString(p.name) {
			continue
		}
		table += "| " + p.name + " |"
		for _, s := range setups {
			if p.systems == againstLimit && (s.delay == 0 || s.nodes == 1) {
				table += " – |"
				continue
			}
			ratio, err := p.medianRatio(ctx, s)
			if err != nil {
				return fmt.Errorf("%s, %s: %w", p.name, s, err)
			}
			table += fmt.Sprintf(" %.2f |", ratio)
		}
		table += "\n"
	}
	fmt.Print(table)
	return nil
}

// medianRatio measures pairs of runs. The systems take turns to go first, and each run has new servers.
func (p program) medianRatio(ctx context.Context, on setup) (float64, error) {
	var ratios []float64
	order := p.systems[:]
	ours := order[0]
	other := order[1]
	for range *pairs {
		rates := map[system]float64{}
		for _, s := range order {
			rate, err := p.measure(ctx, s, on)
			if err != nil {
				return 0, fmt.Errorf("%s: %w", s, err)
			}
			rates[s] = rate
		}
		slices.Reverse(order)
		fmt.Fprintf(os.Stderr, "%s, %s: %.0f against %.0f jobs a second\n", p.name, on, rates[ours], rates[other])
		ratios = append(ratios, rates[ours]/rates[other])
	}
	slices.Sort(ratios)
	return (ratios[(len(ratios)-1)/2] + ratios[len(ratios)/2]) / 2, nil
}

package main

import (
	"context"
	"fmt"
	"io"
)

func simulate(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	var o simOptions
	f := flags("sim", `Simulates clusters, seed after seed, with every fault there is, until one breaks the promise
or time is up; see server/tests/sim. It needs no broker and no network.`, stderr)
	f.Uint64Var(&o.Seed, "seed", 0, "the first seed; 0 for another one each time")
	f.IntVar(&o.Seeds, "seeds", 0, "number of seeds to run; 0 for as many as there is time for")
	f.DurationVar(&o.For, "for", 0, "how long to run (default 1m)")
	f.DurationVar(&o.Time, "time", 0, "simulated time of load and faults of each; default ten minutes")
	f.IntVar(&o.Nodes, "nodes", 0, "nodes to begin with; default 2 to 7 in every second seed, else 5 or 9")
	f.IntVar(&o.Workers, "workers", 0, "simulations at a time; default one per processor")
	f.StringVar(&o.Record, "record", "", "a file to which a line with what was simulated is appended")
	quiet := f.Bool("quiet", false, "do not print progress to standard error")
	if err := parse(f, args); err != nil {
		return err
	}
	if !*quiet {
		o.Progress = stderr
	}
	r, err := runSeeds(ctx, o)
	if r.Total != nil {
		fmt.Fprint(stdout, &r)
	}
	return err
}

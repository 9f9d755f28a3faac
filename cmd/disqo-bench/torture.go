package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/disqo/disqo/bench/torture"
)

func tortureKill(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	var o torture.KillOptions
	f := flags("torture kill", `Starts a broker with a log, loads it, kills it (SIGKILL) at a random moment and starts it
again, over and over, and drains it at the end. Fails if an acknowledged job was lost, came
back, came twice though at most once was asked for, or was never sent.`, stderr)
	f.StringVar(&o.Server, "server", "./disqo", "the broker's binary")
	f.IntVar(&o.Port, "port", 0, "port to start it on, for a broker that does not log its address; 0 for any")
	f.StringVar(&o.Dir, "dir", "", "directory for temporary files (default: the system's)")
	f.StringVar(&o.Policy, "policy", "always", "appendfsync of the broker: always, auto, everysec or no")
	f.IntVar(&o.Cycles, "cycles", 200, "how often to kill the broker")
	seed := f.Uint64("seed", 0, "random seed; 0 takes one from the clock")
	f.IntVar(&o.Producers, "producers", 8, "connections that add jobs")
	f.IntVar(&o.Consumers, "consumers", 8, "connections that get and acknowledge jobs; one more gets at-most-once jobs")
	f.IntVar(&o.Backlog, "backlog", 20_000, "producers pause when this many jobs are due")
	asJSON := f.Bool("json", false, "print the report as JSON")
	quiet := f.Bool("quiet", false, "do not print progress to standard error")
	if err := parse(f, args); err != nil {
		return err
	}
	o.Seed = *seed
	if o.Seed == 0 {
		o.Seed = uint64(time.Now().UnixNano())
	}
	if !*quiet {
		o.Progress = stderr
	}
	r, err := torture.Kill(ctx, o)
	return report(stdout, &r, *asJSON, err)
}

func tortureCluster(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	var o torture.ClusterOptions
	f := flags("torture cluster", `Starts a cluster in network namespaces (root, Linux, the ip command), loads it, strikes and
heals it by turns, leaves it in calm, drains it, and judges; one such run for each fault.
With the fault replace, nodes are killed for good, and new ones join until none of the first
is left. They listen on 127.0.0.x, which needs no root.
The column "pause s" is the longest time in which jobs waited for workers and none of them was
delivered: of the load, or of a backlog that each node had before the fault. The workers for that
backlog use only nodes that the fault does not hit. ">" means that a round ended before all of it came.
Fails if a job was lost or unexpected, if one came twice though there was no fault, if nodes
still hold jobs after the drain, or if too little was added for the run to show anything.`, stderr)
	f.StringVar(&o.Server, "server", "./disqo", "the broker's binary")
	directives := f.String("directives", torture.ClusterDirectives, "arguments of each node besides --bind, --port and --dir")
	f.BoolVar(&o.Secure, "secure", false, "give the nodes TLS, passwords and a cluster secret")
	f.StringVar(&o.Dir, "dir", "", "directory for temporary files (default: the system's)")
	faults := f.String("faults", "", "faults to inject, separated by commas: "+strings.Join(torture.ClusterFaults, ", ")+", none; default all but none")
	f.IntVar(&o.Nodes, "nodes", 0, "nodes of the cluster; default 5, or 3 for a probe")
	f.IntVar(&o.Rounds, "rounds", 5, "faults in a run; with replace there are as many as nodes")
	f.DurationVar(&o.FaultTime, "fault-time", 10*time.Second, "how long a fault lasts")
	f.DurationVar(&o.HealTime, "heal-time", 10*time.Second, "time between faults")
	f.DurationVar(&o.ReplaceEvery, "replace-every", 30*time.Second, "time from one node that is removed for good to the next, with the fault replace")
	f.DurationVar(&o.Calm, "calm", 10*time.Second, "time without load before the drain")
	f.IntVar(&o.Rate, "rate", 1000, "jobs to add per second")
	f.IntVar(&o.Producers, "producers", 10, "clients that add jobs")
	f.IntVar(&o.Consumers, "consumers", 0, "clients that get and acknowledge jobs; default 10, or as many as nodes")
	f.IntVar(&o.Least, "least", 20_000, "fail if all runs together add fewer jobs than this")
	seed := f.Uint64("seed", 0, "random seed; 0 takes one from the clock")
	probe := f.Bool("probe", false, "only measure how long ADDJOB is unavailable at the other nodes when one dies or freezes")
	asJSON := f.Bool("json", false, "print the report as JSON")
	quiet := f.Bool("quiet", false, "do not print progress to standard error")
	if err := parse(f, args); err != nil {
		return err
	}
	o.Seed = *seed
	if o.Seed == 0 {
		o.Seed = uint64(time.Now().UnixNano())
	}
	o.Directives = strings.Fields(*directives)
	if o.Directives == nil {
		o.Directives = []string{}
	}
	if *faults != "" {
		o.Faults = strings.Split(*faults, ",")
	}
	if !*quiet {
		o.Progress = stderr
	}
	if *probe {
		r, err := torture.ClusterProbe(ctx, o)
		return report(stdout, &r, *asJSON, err)
	}
	r, err := torture.Cluster(ctx, o)
	return report(stdout, &r, *asJSON, err)
}

// report writes a report. It returns err, or else the error that the report describes.
func report(w io.Writer, r interface {
	fmt.Stringer
	Err() error
}, asJSON bool, err error) error {
	if err = write(w, r, asJSON, err); err == nil {
		err = r.Err()
	}
	return err
}

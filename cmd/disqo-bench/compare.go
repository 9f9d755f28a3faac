package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/disqo/disqo/bench/compare"
	"github.com/disqo/disqo/server/tests/sim"
)

func compareSystems(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	o := compare.Options{Commit: sim.Commit()}
	f := flags("compare", `Starts disqo and other brokers in turns, measures them side by side on this machine, and
prints what each reached and how many times that disqo reached.

A system is [name:]kind[=path or @host:port]; the kinds are disqo, disque,
list, list-wait, pops and stream (of Redis), beanstalkd, nats, disqo-pops, forwarded, and
scraped: disqo whose metrics are taken each second. pops are LPUSH and BRPOP,
and list is a list with acknowledgements (LMOVE). In a cluster, disqo-pops uses
the leader, and forwarded another node. Redis has a primary with replicas, and
JetStream a stream with a replica on each node. What is not given a path is looked for in PATH.
list-wait is list with WAIT 1 after each batch of jobs. zset (of Redis) and disqo-zset
are ZADD with scattered scores, and ZPOPMIN; the first pop of a batch is BZPOPMIN.
disqo-primary is disqo with all clients at one node.

The part redis compares with Redis in eight fixed setups, so -as, -policy, -nodes,
-sizes and -depths do not apply to it.
-against can add other versions of disqo: -parts redis -against old:disqo=path

The part beanstalk compares disqo's beanstalk-port with the beanstalkd in PATH.
For other parts or another binary: -as disqo-beanstalk -against beanstalkd=path`, stderr)
	server := f.String("server", "./disqo", "disqo's binary")
	kind := f.String("as", "disqo", "how disqo is used: disqo, disqo-pops, disqo-zset, disqo-beanstalk")
	against := f.String("against", "", "systems to compare with, separated by commas: disque=/usr/bin/disque-server,list")
	parts := f.String("parts", compare.Parts[0], "what to measure: "+strings.Join(compare.Parts, ", "))
	f.StringVar(&o.Dir, "dir", "", "directory for temporary files (default: the system's)")
	f.IntVar(&o.Runs, "runs", 5, "how often to repeat each measurement")
	f.StringVar(&o.Policy, "policy", "memory", "persistence: memory (no AOF), everysec, always, or auto, with which other systems use always")
	f.IntVar(&o.Nodes, "nodes", 1, "number of nodes; each holds a copy of every job")
	f.IntVar(&o.Clients, "clients", 16, "number of producers, and of workers")
	f.Var((*integers)(&o.Sizes), "sizes", "body size in bytes, separated by commas (default 128)")
	f.Var((*integers)(&o.Depths), "depths", "jobs in one write, fetch and acknowledgement (default 1,16)")
	f.IntVar(&o.Jobs, "jobs", 200_000, "jobs per phase at depth 1; greater depths use four times as many")
	f.IntVar(&o.Stored, "stored", 1_000_000, "number of 128-byte jobs for the parts memory, recovery and edits")
	f.Var((*integers)(&o.Steps), "steps", "backlog sizes for the part growth (default 10000,100000,1000000,10000000)")
	f.IntVar(&o.Wide, "wide", 10_000, "number of queues, connections and groups for the parts breadth and groups")
	f.IntVar(&o.Waiting, "waiting", 50, "number of waiting workers for the part delivery")
	f.IntVar(&o.Rate, "rate", 1000, "jobs per second for the part delivery")
	f.IntVar(&o.Seconds, "seconds", 10, "duration of the part delivery")
	asJSON := f.Bool("json", false, "print the report as JSON")
	quiet := f.Bool("quiet", false, "do not print progress to standard error")
	if err := parse(f, args); err != nil {
		return err
	}
	useOneThread()
	if !*quiet {
		o.Progress = stderr
	}
	o.Parts = strings.Split(*parts, ",")
	var err error
	if o.Systems, err = compare.ParseSystems(*kind + "=" + *server + "," + *against); err != nil {
		return err
	}
	r, err := compare.Run(ctx, o)
	return write(stdout, &r, *asJSON, err)
}

// integers is a flag with a list of numbers, separated by commas.
type integers []int

var _ flag.Value = (*integers)(nil)

func (n *integers) String() string { return strings.Trim(fmt.Sprint(*n), "[]") }

func (n *integers) Set(text string) error {
	*n = nil
	for field := range strings.SplitSeq(text, ",") {
		i, err := strconv.Atoi(field)
		if err != nil {
			return fmt.Errorf("%q is not a number", field)
		}
		*n = append(*n, i)
	}
	return nil
}

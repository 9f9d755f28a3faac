package torture

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/disqo/disqo/bench/bounds"
)

// ClusterOptions are the options of Cluster and ClusterProbe. If a field is zero, its default applies.
type ClusterOptions struct {
	Server       string        // path of the binary, default ./disqo
	Directives   []string      // arguments of each node besides --bind, --port and --dir, default ClusterDirectives
	Secure       bool          // the nodes have TLS, passwords and a cluster secret
	Dir          string        // where to create a directory for each run, default the system's directory for temporary files
	Nodes        int           // number of nodes, 3 to 100, default 5; 3 for ClusterProbe
	Faults       []string      // from ClusterFaults, or "none"; default all; kill-one and freeze for ClusterProbe
	Rounds       int           // faults in a run, 1 to 1,000, default 5; with replace as many as Nodes
	FaultTime    time.Duration // how long each fault lasts, at least 100 ms, default 10 s
	HealTime     time.Duration // time from the end of a fault to the next, at least 100 ms, default 10 s
	ReplaceEvery time.Duration // with the fault replace: time from the removal of a node to the next, at least 1 s, default 30 s
	Calm         time.Duration // time without load before the drain, default 10 s
	Rate         int           // jobs that all producers together add per second, 1 to 100,000, default 1,000
	Producers    int           // clients that add jobs, default 10
	Consumers    int           // clients that fetch and acknowledge jobs, at least Nodes, default 10 or Nodes
	Least        int           // the result is void if all runs together add fewer jobs, default 20,000
	DrainTimeout time.Duration // missing jobs are lost if no job comes for this time at the end, default 20 s
	Seed         uint64        // for all random choices, default 1
	Progress     io.Writer     // gets a line for each fault and every few seconds; nil for none
}

// ClusterDirectives let nodes connect without a secret to addresses other than localhost, and notice a dead node soon.
const ClusterDirectives = "--cluster-protected-mode no --protected-mode no --cluster-node-timeout 2000"

// Limits and constants of Cluster.
const (
	clusterNodesMax = 100
	clusterPort     = 7711             // all nodes use it, each at its own address
	clusterQueue    = "cluster"        // the queue of all jobs
	clusterBacklog  = 20_000           // producers pause while so many jobs are due
	leastWindow     = 100              // a fault shows nothing if fewer jobs are added during it
	restWithin      = 10 * time.Second // the most time from the end of the drain until no node has a job
)

func (o *ClusterOptions) fill(nodes int, faults ...string) error {
	o.Server = cmp.Or(o.Server, "./disqo")
	o.Nodes = cmp.Or(o.Nodes, nodes)
	o.Rounds = cmp.Or(o.Rounds, 5)
	o.Rate = cmp.Or(o.Rate, 1000)
	o.Seed = cmp.Or(o.Seed, 1)
	o.Least = cmp.Or(o.Least, 20_000)
	o.FaultTime = cmp.Or(o.FaultTime, 10*time.Second)
	o.HealTime = cmp.Or(o.HealTime, 10*time.Second)
	o.Calm = cmp.Or(o.Calm, 10*time.Second)
	o.ReplaceEvery = cmp.Or(o.ReplaceEvery, 30*time.Second)
	o.Producers = cmp.Or(o.Producers, 10)
	o.Consumers = cmp.Or(o.Consumers, max(10, o.Nodes))
	o.DrainTimeout = cmp.Or(o.DrainTimeout, 20*time.Second)
	if o.Directives == nil {
		o.Directives = strings.Fields(ClusterDirectives)
	}
	if o.Faults == nil {
		o.Faults = faults
	}
	if o.Progress == nil {
		o.Progress = io.Discard
	}
	for _, f := range o.Faults {
		if f != noFault && !slices.Contains(ClusterFaults, f) {
			return fmt.Errorf("bench: there is no fault %q, there are %s and %s", f, strings.Join(ClusterFaults, ", "), noFault)
		}
	}
	if len(o.Faults) == 0 {
		return errors.New("bench: Faults is empty")
	}
	if o.Calm < 0 || o.DrainTimeout < 0 {
		return errors.New("bench: Calm and DrainTimeout must not be negative")
	}
	return bounds.Of("bench").
		Int("Nodes", o.Nodes, 3, clusterNodesMax).Int("Rounds", o.Rounds, 1, 1000).Int("Rate", o.Rate, 1, 100_000).
		Int("Producers", o.Producers, 1, maxClients).Int("Consumers", o.Consumers, o.Nodes, maxClients).
		Int("Least", o.Least, 1, 1<<31).Int("FaultTime in ms", int(o.FaultTime.Milliseconds()), 100, 3_600_000).
		Int("HealTime in ms", int(o.HealTime.Milliseconds()), 100, 3_600_000).
		Int("ReplaceEvery in ms", int(o.ReplaceEvery.Milliseconds()), 1000, 3_600_000).Err()
}

// schedule returns how many faults of a kind a run has, how long each lasts, and the time to the next.
func (o *ClusterOptions) schedule(fault string) (rounds int, faultTime, healTime time.Duration) {
	if fault == replacing {
		return o.Nodes, o.ReplaceEvery / 2, o.ReplaceEvery / 2
	}
	return o.Rounds, o.FaultTime, o.HealTime
}

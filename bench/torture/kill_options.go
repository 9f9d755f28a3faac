package torture

import (
	"cmp"
	"fmt"
	"io"
	"time"

	"github.com/disqo/disqo/bench/bounds"
)

const maxClients = 10_000

// KillOptions are the options of Kill. If a field is zero, its default applies.
type KillOptions struct {
	Server       string        // path of the binary, default ./disqo
	Port         int           // for a broker that does not log its address; default 0, any free port
	Dir          string        // where to create a directory for the run, default the system's directory for temporary files
	Policy       string        // appendfsync: always (default), auto, everysec or no. With the last three, a killed broker may lose at-most-once jobs
	Cycles       int           // kills that count, 1 to 100,000, default 200
	Seed         uint64        // for all random choices, default 1
	Producers    int           // connections that add jobs, default 8
	Consumers    int           // connections that fetch and acknowledge jobs, default 8; one more fetches at-most-once jobs
	Backlog      int           // producers pause while so many jobs are due, default 20,000; more would make restarts slow
	DrainTimeout time.Duration // missing jobs are lost if no job comes for this time at the end, default 20 s
	Progress     io.Writer     // gets a line for each cycle; nil for none
}

func (o *KillOptions) fill() error {
	o.Server = cmp.Or(o.Server, "./disqo")
	o.Policy = cmp.Or(o.Policy, "always")
	o.Cycles = cmp.Or(o.Cycles, 200)
	o.Seed = cmp.Or(o.Seed, 1)
	o.Producers = cmp.Or(o.Producers, 8)
	o.Consumers = cmp.Or(o.Consumers, 8)
	o.Backlog = cmp.Or(o.Backlog, 20_000)
	o.DrainTimeout = cmp.Or(o.DrainTimeout, 20*time.Second)
	if o.Progress == nil {
		o.Progress = io.Discard
	}
	switch o.Policy {
	case "always", "auto", "everysec", "no":
	default:
		return fmt.Errorf("bench: Policy is %q, it must be always, auto, everysec or no", o.Policy)
	}
	return bounds.Of("bench").
		Int("Cycles", o.Cycles, 1, 100_000).Int("Producers", o.Producers, 1, maxClients).
		Int("Consumers", o.Consumers, 1, maxClients).Int("Port", o.Port, 0, 65535).
		Int("Backlog", o.Backlog, 1000, 10_000_000).Err()
}

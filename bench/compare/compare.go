package compare

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/disqo/disqo/bench/bounds"
	"github.com/disqo/disqo/bench/load"
	"github.com/disqo/disqo/server/tests/process"
)

// Options are the options of Run. If a field is zero, its default applies.
type Options struct {
	Systems  []System  // the first is compared with each of the others; required
	Parts    []string  // some of Parts, default "throughput"
	Dir      string    // where to create a directory for the run, default the system's directory for temporary files
	Runs     int       // how often each measurement is repeated, 1 to 1000, default 5
	Policy   string    // policy of the log: memory, everysec, always or auto, default memory
	Nodes    int       // nodes of each system, 1 to 7, default 1; each job has a copy on every node
	Clients  int       // number of producers, and of consumers, default 16
	Sizes    []int     // lengths of a body in bytes, default 128
	Depths   []int     // see load.Options, default 1 and 16
	Jobs     int       // jobs in each phase at depth 1, default 200,000; four times as many at other depths, but at most 1 GiB
	Stored   int       // jobs of 128 bytes in "memory", "recovery" and "edits", default 1,000,000
	Steps    []int     // in "growth", the numbers of stored jobs at which to measure, default 10,000 to 10,000,000
	Wide     int       // in "breadth" and "groups", the number of queues, connections or groups, default 10,000
	Waiting  int       // in "delivery", the number of waiting consumers, default 50
	Rate     int       // in "delivery", jobs per second, default 1,000
	Seconds  int       // duration of "delivery", default 10
	Commit   string    // of the program that measures, for the report
	Progress io.Writer // gets a line for each measurement; nil for none
}

// Parts are the possible measurements.
var Parts = []string{"throughput", "memory", "delivery", "recovery", "growth", "breadth", "groups", "edits", "redis", "beanstalk"}

// Report has the results of Run. Compare only figures of the same report, because the speed of a machine changes over
// time.
type Report struct {
	Began   time.Time `json:"began"`
	Commit  string    `json:"commit"` // commit of the program that measured
	Machine string    `json:"machine"`
	Systems []string  `json:"systems"`
	Runs    int       `json:"runs"`
	Policy  string    `json:"policy"`
	Nodes   int       `json:"nodes"`
	Clients int       `json:"clients"`

	Throughput []Throughput `json:"throughput,omitempty"`
	Memory     []Memory     `json:"memory,omitempty"`
	Delivery   []Delivery   `json:"delivery,omitempty"`
	Recovery   []Recovery   `json:"recovery,omitempty"`
	Growth     []Growth     `json:"growth,omitempty"`
	Breadth    []Breadth    `json:"breadth,omitempty"`
	Edits      []Edit       `json:"edits,omitempty"`
	Redis      []Setup      `json:"redis,omitempty"`
	Beanstalk  *Setup       `json:"beanstalk,omitempty"`
}

const (
	maxNodes   = 7
	maxClients = 10_000
	maxStored  = 100_000_000
	bytesMax   = 1 << 30 // the most bytes of bodies in a phase
)

func (o *Options) fill() error {
	o.Runs = cmp.Or(o.Runs, 5)
	o.Policy = cmp.Or(o.Policy, memory)
	o.Nodes = cmp.Or(o.Nodes, 1)
	o.Clients = cmp.Or(o.Clients, 16)
	o.Jobs = cmp.Or(o.Jobs, 200_000)
	o.Stored = cmp.Or(o.Stored, 1_000_000)
	o.Waiting = cmp.Or(o.Waiting, 50)
	o.Rate = cmp.Or(o.Rate, 1000)
	o.Seconds = cmp.Or(o.Seconds, 10)
	o.Wide = cmp.Or(o.Wide, 10_000)
	for list, values := range map[*[]int][]int{&o.Sizes: {128}, &o.Depths: {1, 16}, &o.Steps: {10_000, 100_000, 1_000_000, 10_000_000}} {
		if len(*list) == 0 {
			*list = values
		}
	}
	if len(o.Parts) == 0 {
		o.Parts = Parts[:1]
	}
	if o.Progress == nil {
		o.Progress = io.Discard
	}
	if len(o.Systems) == 0 {
		return fmt.Errorf("compare: there is no system to measure")
	}
	if !slices.Contains(policies, o.Policy) {
		return fmt.Errorf("compare: there is no policy %q; there are %s", o.Policy, strings.Join(policies, ", "))
	}
	for _, p := range o.Parts {
		if !slices.Contains(Parts, p) {
			return fmt.Errorf("compare: there is no part %q; there are %s", p, strings.Join(Parts, ", "))
		}
	}
	for _, s := range o.Systems {
		if o.Nodes > 1 && s.kind.cluster == nil {
			return fmt.Errorf("compare: %s has no clusters", s.Name)
		}
		if s.kind.policy != "" && s.kind.policy != o.Policy {
			return fmt.Errorf("compare: %s is measured only with the policy %s", s.Name, s.kind.policy)
		}
		startsDisqo := s.kind.program == "disqo" && s.addr == nil
		if slices.Contains(o.Parts, "redis") && !startsDisqo {
			return fmt.Errorf("compare: the part redis starts Redis itself, and takes only binaries of disqo: leave out %s", s.Name)
		}
		needsPeer := s.kind.at == aFollower || s.kind.copies > 1
		if o.Nodes == 1 && needsPeer {
			return fmt.Errorf("compare: %s needs at least two nodes", s.Name)
		}
	}
	check := bounds.Of("compare").
		Int("Runs", o.Runs, 1, 1000).Int("Nodes", o.Nodes, 1, maxNodes).Int("Clients", o.Clients, 1, maxClients).
		Int("Jobs", o.Jobs, 1, maxStored).Int("Stored", o.Stored, 1, maxStored).
		Int("Wide", o.Wide, 1, maxClients).Int("Waiting", o.Waiting, 1, maxClients).Int("Rate", o.Rate, 1, 1_000_000).Int("Seconds", o.Seconds, 1, 3600)
	for _, size := range o.Sizes {
		check.Int("Sizes", size, load.SizeMin, load.SizeMax)
	}
	for _, depth := range o.Depths {
		check.Int("Depths", depth, 1, load.DepthMax)
	}
	low := 1
	for _, step := range o.Steps {
		check.Int("Steps", step, low, maxStored)
		low = step + 1
	}
	return check.Err()
}

// runner runs the measurements.
type runner struct {
	o   Options
	dir string
}

// Run runs the measurements that the options select.
func Run(ctx context.Context, o Options) (r Report, err error) {
	if err := o.fill(); err != nil {
		return r, err
	}
	dir, err := process.WorkDir(o.Dir, "disqo-compare")
	if err != nil {
		return r, fmt.Errorf("compare: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	r = Report{
		Began: time.Now().UTC().Truncate(time.Second), Commit: o.Commit, Machine: machine(),
		Systems: names(o.Systems), Runs: o.Runs, Policy: o.Policy, Nodes: o.Nodes, Clients: o.Clients,
	}
	m := &runner{o: o, dir: dir}
	for _, part := range Parts {
		if err != nil || !slices.Contains(o.Parts, part) {
			continue
		}
		switch part {
		case "throughput":
			r.Throughput, err = m.throughput(ctx)
		case "memory":
			r.Memory, err = m.memory(ctx)
		case "delivery":
			r.Delivery, err = m.delivery(ctx)
		case "recovery":
			r.Recovery, err = m.recovery(ctx)
		case "growth":
			r.Growth, err = m.growth(ctx)
		case "breadth":
			r.Breadth, err = m.breadth(ctx)
		case "groups":
			r.Breadth, err = m.groups(ctx, r.Breadth)
		case "edits":
			r.Edits, err = m.edits(ctx)
		case "redis":
			r.Redis, err = m.againstRedis(ctx)
		case "beanstalk":
			r.Beanstalk, err = m.againstBeanstalkd(ctx)
		}
	}
	return r, err
}

// inTurns calls do for each system in each run. Each run starts with another system, so that a slow change of the
// machine's speed affects all systems equally.
func (m *runner) inTurns(systems int, do func(run, system int) error) error {
	for run := range m.o.Runs {
		for turn := range systems {
			if err := do(run, (run+turn)%systems); err != nil {
				return err
			}
		}
	}
	return nil
}

// withNewBroker starts a system, calls do, and ends the system.
func (m *runner) withNewBroker(ctx context.Context, s System, do func(b *broker) error) error {
	syncDisks()
	b, err := s.start(ctx, m.dir, m.o.Policy, m.o.Nodes)
	if err != nil {
		return err
	}
	defer b.end()
	if err := do(b); err != nil {
		return fmt.Errorf("%s: %w\n%s", s.Name, err, b.log())
	}
	return nil
}

func (m *runner) progress(format string, args ...any) {
	fmt.Fprintf(m.o.Progress, format+"\n", args...)
}

// machine describes this machine.
func machine() string {
	text := fmt.Sprintf("%s/%s, %d CPUs", runtime.GOOS, runtime.GOARCH, runtime.NumCPU())
	if info, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		for line := range strings.Lines(string(info)) {
			if name, model, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
				return text + ", " + strings.TrimSpace(model)
			}
		}
	}
	return text
}

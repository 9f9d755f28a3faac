package compare

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"github.com/disqo/disqo/server/tests/process"
)

// kind is a kind of system.
type kind struct {
	protocol string   // one of load.Protocols
	program  string   // name in PATH, if the user gives no path
	count    []string // command that returns the number of jobs, or INFO with the field registered_jobs; nil if there is none
	cluster  *cluster // nil if it has none
	scraped  bool     // its metrics are requested each second
	policy   string   // the only policy that it has; "" if it has all
	copies   int      // nodes that a producer waits for; 0: the default of the system
	at       target
	args     func(port int, dir, policy string) []string
}

// target says which nodes of a cluster get the load.
type target uint8

const (
	allNodes target = iota
	theLeader
	aFollower
)

var kinds = map[string]kind{
	"disqo":         {protocol: "disque", program: "disqo", count: []string{"INFO"}, cluster: &byMeeting, args: ample},
	"disqo-primary": {protocol: "disque", program: "disqo", count: []string{"INFO"}, cluster: &byMeeting, at: theLeader, args: ample},
	"disque":        {protocol: "disque", program: "disque-server", count: []string{"INFO"}, cluster: &byMeeting, args: ample},
	"scraped": {protocol: "disque", program: "disqo", count: []string{"INFO"}, cluster: &byMeeting, scraped: true, args: func(port int, dir, policy string) []string {
		return append(ample(port, dir, policy), "--http-port", "any")
	}},
	"list":       {protocol: "list", program: "redis-server", count: []string{"LLEN", queue}, cluster: &byReplicas, args: redis},
	"list-wait":  {protocol: "list", program: "redis-server", count: []string{"LLEN", queue}, cluster: &byReplicas, copies: 2, args: redis},
	"pops":       {protocol: "pops", program: "redis-server", count: []string{"LLEN", queue}, cluster: &byReplicas, args: redis},
	"disqo-pops": {protocol: "pops", program: "disqo", count: []string{"INFO"}, cluster: &byMeeting, at: theLeader, args: ample},
	"forwarded":  {protocol: "pops", program: "disqo", count: []string{"INFO"}, cluster: &byMeeting, at: aFollower, args: ample},
	"zset":       {protocol: "zset", program: "redis-server", count: []string{"ZCARD", queue}, cluster: &byReplicas, args: redis},
	"disqo-zset": {protocol: "zset", program: "disqo", count: []string{"INFO"}, cluster: &byMeeting, at: theLeader, args: ample},
	"stream":     {protocol: "stream", program: "redis-server", count: []string{"XLEN", queue}, cluster: &byReplicas, args: redis},
	"nats": {protocol: "nats", program: "nats-server", cluster: &byRoutes, policy: everySecond, args: func(port int, dir, _ string) []string {
		return []string{"--addr", host, "--port", strconv.Itoa(port), "--name", strconv.Itoa(port), "--jetstream", "--store_dir", dir}
	}},
	"disqo-beanstalk": {protocol: "beanstalkd", program: "disqo", args: func(port int, dir, policy string) []string {
		return append(ample(0, dir, policy), "--beanstalk-port", strconv.Itoa(port))
	}},
	"beanstalkd": {protocol: "beanstalkd", program: "beanstalkd", args: func(port int, dir, policy string) []string {
		args := []string{"-l", host, "-p", strconv.Itoa(port)}
		switch policy {
		case always:
			return append(args, "-b", dir, "-f", "0")
		case everySecond:
			return append(args, "-b", dir, "-f", "1000")
		}
		return args
	}},
}

const (
	host  = "127.0.0.1"
	queue = "bench"
)

// Policies of a log.
const (
	memory      = "memory" // no log
	everySecond = "everysec"
	always      = "always"
	auto        = "auto" // the default of Disqo; other systems keep its promise only with always
)

var policies = []string{memory, everySecond, always, auto}

func appendOnly(policy string) []string {
	if policy == memory {
		return []string{"--appendonly", "no"}
	}
	return []string{"--appendonly", "yes", "--appendfsync", policy}
}

// ample returns arguments that limit memory far above what the jobs need. A lower limit could slow down the broker.
func ample(port int, dir, policy string) []string {
	return process.Flags(host, port, dir, append(appendOnly(policy), "--maxmemory", "16gb")...)
}

// redis returns arguments that turn off snapshots, because only logs are compared.
func redis(port int, dir, policy string) []string {
	return process.Flags(host, port, dir, append(appendOnly(policy), "--save", "")...)
}

// System is a system to measure.
type System struct {
	Name string // its name in the report
	kind kind
	path string   // path of the binary
	addr []string // addresses of nodes that already run; "" to start new ones
}

func names(systems []System) (all []string) {
	for _, s := range systems {
		all = append(all, s.Name)
	}
	return all
}

// ParseSystems reads a list of systems, separated by commas. Each is [name:]kind[=path or @host:port], for example
// "disque=/usr/bin/disque-server,list".
func ParseSystems(text string) (systems []System, err error) {
	for item := range strings.SplitSeq(text, ",") {
		if item == "" {
			continue
		}
		s, err := parseSystem(item)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(systems, func(o System) bool { return o.Name == s.Name }) {
			return nil, fmt.Errorf("compare: there are two systems %q; name one of them, as in other:%s", s.Name, item)
		}
		systems = append(systems, s)
	}
	return systems, nil
}

func parseSystem(item string) (s System, err error) {
	what, path, hasPath := strings.Cut(item, "=")
	if !hasPath {
		var addr string
		var runs bool
		if what, addr, runs = strings.Cut(item, "@"); runs {
			if _, _, err := net.SplitHostPort(addr); err != nil {
				return s, fmt.Errorf("compare: %q: %w", item, err)
			}
			s.addr = []string{addr}
		}
	}
	name, of, named := strings.Cut(what, ":")
	if !named {
		of = name
	}
	k, ok := kinds[of]
	if !ok {
		return s, fmt.Errorf("compare: there is no kind of broker %q; there are %s", of, strings.Join(slices.Sorted(maps.Keys(kinds)), ", "))
	}
	s.Name = name
	s.kind = k
	if s.addr != nil {
		return s, nil
	}
	if path == "" {
		path = k.program
	}
	if s.path, err = exec.LookPath(path); err != nil {
		return s, fmt.Errorf("compare: %s: %w; say where it is, as in %s=/path/to/%s", name, err, what, k.program)
	}
	return s, nil
}

var errUncounted = errors.New("compare: it cannot be asked how many jobs it has")

// jobs asks a broker how many jobs it has.
func (k kind) jobs(ctx context.Context, addr string) (int, error) {
	if k.count == nil {
		return 0, errUncounted
	}
	if k.count[0] != "INFO" {
		text, err := process.Ask(ctx, addr, k.count...)
		if err != nil {
			return 0, err
		}
		return strconv.Atoi(text)
	}
	text, err := process.Ask(ctx, addr, "INFO", "jobs")
	if err != nil {
		return 0, err
	}
	n := process.Field(text, "registered_jobs")
	if n == "" {
		return 0, errUncounted
	}
	return strconv.Atoi(n)
}

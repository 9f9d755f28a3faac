//go:build integration

package fleet

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

// A scenario has one application for each driver. The applications share the brokers, and each has its own queue. A test
// alternates between steps, which all applications take at once, and faults, which hit them all.
type scenario struct {
	t    *testing.T
	apps []*app
}

// newScenario creates applications that are configured with the addresses of these nodes. A driver's name can be
// followed by a variant, as in "celery-chain", so that a scenario can use the driver more than once.
func newScenario(t *testing.T, names []string, nodes ...*node) *scenario {
	s := &scenario{t: t}
	for _, name := range names {
		driver, variant, _ := strings.Cut(name, "-")
		if !selected(t, driver) {
			continue
		}
		a := &app{owner: t, name: name, driver: driver, variant: variant, dir: t.TempDir(), observed: nodes[len(nodes)-1]}
		a.settings = settings{Discover: true, Queues: []string{name}, Handlers: 1, StopTime: 30, Retry: longRetry}
		for _, n := range nodes {
			a.Nodes = append(a.Nodes, n.Addr)
		}
		if security := a.observed.security; security != nil {
			a.CA = security.CertFile
			a.User = process.AppUser
			a.Password = security.AppPassword
		}
		require.NoError(t, os.WriteFile(filepath.Join(a.dir, "notes"), nil, 0o600))
		s.apps = append(s.apps, a)
	}
	return s
}

// step runs a subtest for each application, and waits for all. An application that fails takes no further steps.
func (s *scenario) step(name string, run func(t *testing.T, a *app)) {
	var running sync.WaitGroup
	for _, a := range s.apps {
		if a.droppedOut {
			continue
		}
		running.Go(func() {
			s.t.Run(a.name+"/"+name, func(t *testing.T) {
				defer a.endStep()
				a.t = t
				run(t, a)
			})
		})
	}
	running.Wait()
}

// Values of RETRY, in seconds.
const (
	shortRetry = 2   // for scenarios that wait until a lease expires
	faultRetry = 20  // for those in which a fault can lose a delivery
	longRetry  = 600 // never expires
)

// settings are what a driver gets in FLEET.
type settings struct {
	Nodes      []string `json:"nodes"`
	User       string   `json:"user"`
	Password   string   `json:"password"`
	CA         string   `json:"ca"` // PEM file; if it is set, the driver uses TLS and verifies the name
	Discover   bool     `json:"discover"`
	Spread     bool     `json:"spread"`
	Queues     []string `json:"queues"` // jobs are added to the first
	RoundRobin bool     `json:"round_robin"`
	Handlers   int      `json:"handlers"`   // PHP always has one
	StopTime   int      `json:"stop_time"`  // seconds
	Retry      int      `json:"retry"`      // of each added job
	MaxTries   int      `json:"maxtries"`   // of each added job; 0 is the package's default
	TimeLimit  int      `json:"time_limit"` // seconds; 0 is none
}

// An app is an application that uses one package. Changes to its settings apply to the processes that start afterwards.
type app struct {
	settings
	name, driver, variant string
	dir                   string

	owner      *testing.T // the scenario's test, at whose end the processes are killed
	t          *testing.T // the current step
	droppedOut bool
	log        servertest.Log // of all processes

	producer     *producer // started by the first job
	workers      []*process.Process
	earlierNotes int                // bytes that were noted before the latest worker started
	observed     *node              // where the test looks at the jobs; by default the last node
	observer     *servertest.Client // the current step's connection to it
}

func (a *app) endStep() {
	a.observer = nil
	a.droppedOut = a.t.Failed() || a.t.Skipped()
	if a.t.Failed() {
		tail := func(text string, n int) string { return text[max(0, len(text)-n):] }
		a.t.Logf("notes:\n%s\nlog:\n%s", tail(a.notes(), 500), tail(a.log.String(), 4000))
	}
}

// do sends a command to the observed node.
func (a *app) do(words ...string) any {
	a.t.Helper()
	if a.observer == nil {
		a.observer = a.observed.Dial(a.t)
	}
	return servertest.Decode(a.t, a.observer.Do(words...))
}

// jobs returns the IDs of the application's jobs at the observed node that pass these filters of JSCAN.
func (a *app) jobs(filters ...string) (ids []string) {
	reply := a.do(append([]string{"JSCAN", "BUSYLOOP", "QUEUE", a.name, "LOCAL"}, filters...)...)
	require.IsType(a.t, []any{}, reply, "%v", reply)
	for _, id := range reply.([]any)[1].([]any) {
		ids = append(ids, id.(string))
	}
	return ids
}

// field returns a field of SHOW at the observed node, or nil if the job is gone.
func (a *app) field(id, name string) any {
	fields, _ := a.do("SHOW", id, "FULL", "LOCAL").([]any)
	for pair := range slices.Chunk(fields, 2) {
		if pair[0] == name {
			return pair[1]
		}
	}
	return nil
}

// awaitAcknowledged waits until no job is left. A node keeps an acknowledged job while another holder is unreachable.
func (a *app) awaitAcknowledged() {
	a.t.Helper()
	until(a.t, "all jobs are acknowledged", func() bool {
		return !slices.ContainsFunc(a.jobs(), func(id string) bool { return a.field(id, "state") != "acked" })
	})
}

func (a *app) notes() string {
	text, err := os.ReadFile(filepath.Join(a.dir, "notes"))
	require.NoError(a.t, err)
	return string(text)
}

// noted returns the names of the jobs for which handlers have noted an event, in the order of the notes.
func (a *app) noted(event string) (names []string) {
	for line := range strings.Lines(a.notes()) {
		if name, ok := strings.CutPrefix(line, event+" "); ok {
			names = append(names, strings.TrimSpace(name))
		}
	}
	return names
}

// count returns how often handlers have written a note, such as "done a".
func (a *app) count(note string) int { return strings.Count(a.notes(), note+"\n") }

// await waits for a note.
func (a *app) await(note string) {
	a.t.Helper()
	until(a.t, "a handler notes "+note, func() bool { return a.count(note) > 0 })
}

// open opens the gate of a job.
func (a *app) open(name string) {
	require.NoError(a.t, os.WriteFile(filepath.Join(a.dir, "open-"+name), nil, 0o600))
}

// distinctDone returns how many different jobs are done.
func (a *app) distinctDone() int {
	names := a.noted("done")
	slices.Sort(names)
	return len(slices.Compact(names))
}

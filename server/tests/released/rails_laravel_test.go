//go:build integration

package released

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// application is a program in testdata/frameworks that ends and repeats jobs in every way that its framework has.
type application struct {
	script, interpreter string
	history             map[string]string // what happens to each job, whatever the settings of its queue
	done, failed        int               // the kept jobs of a queue, by outcome: a retry adds none
	refusedAtQuota      string            // a job that enqueues new work, which a quota may refuse
}

var applications = []application{
	{
		script: "rails.rb", interpreter: "ruby", done: 7, failed: 2, refusedAtQuota: "chain",
		history: map[string]string{
			"success": "1", "failure": "1", "discard": "1 discarded", "exhausted": "1 2 3 gave-up",
			"retry": "1 2 3 4 5 6 7 8 9 10 11 12 13", "release": "1 changed2", "chain": "1 next1", "batch": "a1 b1",
		},
	},
	{
		script: "laravel.php", interpreter: "php", done: 10, failed: 3,
		history: map[string]string{
			"success": "1", "failure": "1 failed", "exhausted": "1 2 3 failed", "retry": "1 2", "release": "1 2 3",
			"chain": "a1 b1 c1", "caught": "a1 a2 a3 failed catch1", "batch": "a1 b1 then1",
		},
	},
}

// generousQueues has a queue for each setting.
var generousQueues = map[string]string{
	"ttl": "TTL 3600", "retry": "RETRY 600", "maxtries": "MAXTRIES 100", "backoff": "BACKOFF 1 1", "keep": "KEEP 3600",
	"maxjobs": "MAXJOBS 1000", "maxbytes": "MAXBYTES 10000000", "groupmaxjobs": "GROUPMAXJOBS 1000", "onexpire": "ONEXPIRE dead",
	"rate": "RATE 1000 1", "burst": "RATE 1000 1 BURST 100", "active": "ACTIVE 100", "breaker": "BREAKER 100 600",
	"fair": "FAIR", "grouprate": "GROUPRATE 1000 1", "groupactive": "GROUPACTIVE 100", "ordered": "ORDERED",
}

// Generous limits change nothing about how often a job runs, or what it gets. Neither does a quota that is used up
// after the job was accepted. The application has few rights, and in a cluster it connects to a follower.
func TestRailsAndLaravelUnderSettings(t *testing.T) {
	t.Parallel()
	for _, a := range applications {
		for _, size := range []int{1, 3} {
			t.Run(fmt.Sprintf("%s/%d nodes", a.script, size), func(t *testing.T) {
				t.Parallel()
				a.runUnderSettings(t, startCluster(t, withoutLog, slices.Repeat([]string{servertest.Binary(t)}, size)...))
			})
		}
	}
}

func (a application) runUnderSettings(t *testing.T, nodes cluster) {
	queues := append(slices.Sorted(maps.Keys(generousQueues)), "plain")
	clients := nodes.dial(t)
	for _, c := range clients {
		require.Contains(t, c.Do("ACL", "SETUSER", "admin", "on", ">secret", "~*", "+@all"), "OK")
		require.Contains(t, c.Do("AUTH", "admin", "secret"), "OK")
		rights := "reset on nopass +@produce +@consume +show +jscan ~full ~" + strings.Join(queues, " ~")
		require.Contains(t, c.Do(strings.Fields("ACL SETUSER default "+rights)...), "OK")
	}
	at := followerOrOnlyNode(t, clients)
	c := clients[at]
	for queue, settings := range generousQueues {
		require.Contains(t, c.Do(strings.Fields("QSET "+queue+" "+settings)...), "OK")
	}
	run := a.runner(t, t.TempDir(), nodes[at].Addr, append(queues, "full")...)
	run(checkout, "add")
	require.Contains(t, c.Do("QSET", "full", "MAXJOBS", "1", "MAXBYTES", "1", "GROUPMAXJOBS", "1"), "OK")
	notes := run(checkout, "finish")

	for _, queue := range queues {
		require.Equal(t, a.history, jobHistory(notes, queue), queue)
	}
	atQuota := maps.Clone(a.history)
	if a.refusedAtQuota != "" {
		atQuota[a.refusedAtQuota] = "1"
	}
	require.Equal(t, atQuota, jobHistory(notes, "full"))
	kept := c.Do("JSCAN", "BUSYLOOP", "QUEUE", "keep", "STATE", "finished", "REPLY", "full", "CLUSTER")
	require.Equal(t, []int{a.done, a.failed}, []int{strings.Count(kept, "done"), strings.Count(kept, "\r\nfailed\r\n")}, kept)
}

// followerOrOnlyNode waits for a leader, and returns the index of the node after it.
func followerOrOnlyNode(t *testing.T, clients []*servertest.Client) int {
	var leader int
	servertest.Until(t, "a node leads", upgradeWithin, func() bool {
		leader = slices.IndexFunc(clients, func(c *servertest.Client) bool { return c.Info("cluster", "cluster_is_leader") == "1" })
		return leader >= 0
	})
	return (leader + 1) % len(clients)
}

// Brokers, producers and workers can be upgraded in any order, also while jobs are being retried.
func TestRailsAndLaravelAcrossVersions(t *testing.T) {
	t.Parallel()
	old := releasedSources(t)
	oldBroker := releasedBinary(t)
	today := servertest.Binary(t)
	queues := []string{"plain", "ordered"}
	for _, tc := range []struct {
		name          string
		brokers       []string
		before, after string // the packages that add and begin the jobs, and those that finish them
	}{
		{"old broker", []string{oldBroker}, checkout, checkout},
		{"old package", []string{today}, old, old},
		{"package upgraded in a mixed cluster", []string{today, oldBroker}, old, checkout},
		{"package downgraded", []string{today}, checkout, old},
	} {
		for _, a := range applications {
			t.Run(tc.name+"/"+a.script, func(t *testing.T) {
				t.Parallel()
				n := startCluster(t, withoutLog, tc.brokers...)[0]
				require.Contains(t, n.dial(t).Do("QSET", "ordered", "ORDERED"), "OK")
				run := a.runner(t, t.TempDir(), n.Addr, queues...)
				notes := run(tc.before, "add") + run(tc.before, "begin") + run(tc.after, "finish")
				for _, queue := range queues {
					require.Equal(t, a.history, jobHistory(notes, queue), queue)
				}
			})
		}
	}
}

// Today's workers finish the jobs that the packages of 0.3 and 0.6 have added and begun. The archives have an export of each application's
// jobs, and what it has noted so far.
func TestStoredJobsOfRailsAndLaravel(t *testing.T) {
	t.Parallel()
	for _, commit := range []string{"6fb5e40", "12fd3036"} {
		for _, a := range applications {
			t.Run(commit+"/"+a.script, func(t *testing.T) {
				t.Parallel()
				dir := unpack(t, commit, "frameworks")
				notes, err := os.ReadFile(filepath.Join(dir, a.script+".notes"))
				require.NoError(t, err)
				p := servertest.Exec(t, withoutLog...)
				output(t, nil, servertest.Binary(t), "import", filepath.Join(dir, a.script+".jsonl"), "--to", p.Addr)
				run := a.runner(t, dir, p.Addr, "plain")
				require.Equal(t, a.history, jobHistory(string(notes)+run(checkout, "finish"), "plain"))
			})
		}
	}
}

// runner returns a function that runs a step of the application with the packages of the sources in root. Its database is in dir.
func (a application) runner(t *testing.T, dir, addr string, queues ...string) func(root, step string) string {
	batches := filepath.Join(dir, "batches.sqlite")
	return func(root, step string) string {
		env := []string{"BATCHES=" + batches, "RUBYLIB=" + root + "/client/ruby/lib", "PHP_SOURCES=" + root + "/client/php/src"}
		return output(t, env, servertest.Need(t, a.interpreter), append([]string{"testdata/frameworks/" + a.script, addr, step}, queues...)...)
	}
}

// jobHistory returns what an application has noted about each job of a queue.
func jobHistory(notes, queue string) map[string]string {
	history := map[string]string{}
	for line := range strings.Lines(notes) {
		if note, ok := strings.CutPrefix(line, queue+" "); ok {
			job, event, _ := strings.Cut(note, " ")
			history[job] = strings.TrimSpace(history[job] + " " + event)
		}
	}
	return history
}

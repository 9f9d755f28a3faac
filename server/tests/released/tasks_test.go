//go:build integration

package released

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// withStoredTasks runs a test at a broker that has opened the log with this name of a release, and at one that has imported its export.
// dir has the other files of the archive.
func withStoredTasks(t *testing.T, commit, name string, test func(p *servertest.Process, dir string)) {
	dir := filepath.Join(unpack(t, commit, name), name)
	test(servertest.ExecIn(t, dir, withLog...), dir)

	p := servertest.Exec(t, withoutLog...)
	output(t, nil, servertest.Binary(t), "import", storedData(commit, name+".jsonl"), "--to", p.Addr)
	test(p, dir)
}

// A program runs a batch of two tasks: its own, and those that 0.6 and 0.7 have stored.
func TestProgramWithBatch(t *testing.T) {
	t.Parallel()
	withEachPackage(t, "batch", func(t *testing.T, program runnable) {
		finish := func(p *servertest.Process, id ...string) {
			require.Equal(t, "resize\nresize\nnotify: 2 of 2\nbatch: 2 done\n", program(append([]string{p.Addr}, id...)...))
			require.Equal(t, noJobs, p.Dial(t).Do("JSCAN", "BUSYLOOP", "QUEUE", "images", "STATE", "queued", "STATE", "active", "STATE", "dead"))
		}
		finish(servertest.Exec(t))
		for _, commit := range []string{"12fd3036", "bbf1e88d"} {
			withStoredTasks(t, commit, "tasks", func(p *servertest.Process, _ string) {
				batches := scan(t, p.Dial(t), "images")
				require.Len(t, batches, 1)
				finish(p, batches[0].(string))
			})
		}
	})
}

// A worker continues the two tasks that 0.7 has stored with a saved step: one sleeps for decades, and one is dead.
func TestProgramWithSteps(t *testing.T) {
	t.Parallel()
	withEachPackage(t, "steps", func(t *testing.T, program runnable) {
		withStoredTasks(t, "bbf1e88d", "steps", func(p *servertest.Process, dir string) {
			noted, err := os.ReadFile(filepath.Join(dir, "ids"))
			require.NoError(t, err)
			asleep, dead, _ := strings.Cut(strings.TrimSpace(string(noted)), "\n")
			c := p.Dial(t)
			saved := jobFields(t, c, asleep)["body"]
			require.Equal(t, one, c.Do("ENQUEUE", asleep))
			require.Equal(t, one, c.Do("KICKJOB", dead))

			lines := slices.Sorted(strings.Lines(program(p.Addr)))
			require.Equal(t, []string{"order 1 has ch_1\n", "order 2 has ch_2\n", "order 2 is shipped\n"}, lines)
			require.Equal(t, []any{asleep}, scan(t, c, "orders"))
			require.Equal(t, saved, jobFields(t, c, asleep)["body"])
			require.Contains(t, c.Do("JSCAN", "BUSYLOOP", "STATE", "delayed"), asleep)
		})
	})
}

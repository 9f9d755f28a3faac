//go:build integration

package durable

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// A broker opens a log with what 0.6 added: a replaced job, shared stack traces and a batch. The broker that wrote it was killed.
// Its export has the same state. TestProgramWithBatch in package released runs the batch.
func TestReleasedTasks(t *testing.T) {
	t.Parallel()
	for _, release := range releases[5:] {
		eachArchive(t, []string{release}, "tasks", func(t *testing.T, data string, open opener) {
			dir := filepath.Join(data, "tasks")
			id, err := os.ReadFile(filepath.Join(dir, "id"))
			require.NoError(t, err)
			replacement := strings.TrimSpace(string(id))
			t.Run("log", func(t *testing.T) { checkTasks(t, open(t, dir), replacement) })
			t.Run("export", func(t *testing.T) {
				broker := open(t, t.TempDir())
				importExport(t, filepath.Join("testdata", release, "tasks.jsonl"), broker)
				checkTasks(t, broker, replacement)
			})
		})
	}
}

func checkTasks(t *testing.T, broker addresses, replacement string) {
	c := servertest.Dial(t, broker.resp)
	require.Equal(t, []string{replacement}, scanJobs(t, c, "QUEUE", "index"), "the replaced job is gone")
	require.Equal(t, replacement, c.Job("index", "again", "UNIQUE", "page"))
	require.Equal(t, "new", show(t, c, replacement, "body"))
	require.Empty(t, get(c, "index"), "the job is delayed")

	dead := scanJobs(t, c, "QUEUE", "mail", "STATE", "dead")
	require.Len(t, dead, 3)
	for _, id := range dead {
		require.Contains(t, c.Do("SHOW", id, "FULL"), fmt.Sprintf("no such user\n%04000d\r\n", 7))
	}
	require.Contains(t, get(c, "images"), `{"task":"disqo.batch","args":{"total":2,`)
}

// A broker opens a log with what 0.7 added: tasks with saved steps. One sleeps, and one is dead. Its export has the same state.
// TestProgramWithSteps in package released continues them.
func TestReleasedSteps(t *testing.T) {
	t.Parallel()
	for _, release := range releases[6:] {
		eachArchive(t, []string{release}, "steps", func(t *testing.T, data string, open opener) {
			dir := filepath.Join(data, "steps")
			noted, err := os.ReadFile(filepath.Join(dir, "ids"))
			require.NoError(t, err)
			ids := strings.Fields(string(noted))
			imported := open(t, t.TempDir())
			importExport(t, filepath.Join("testdata", release, "steps.jsonl"), imported)
			for _, broker := range []addresses{open(t, dir), imported} {
				c := servertest.Dial(t, broker.resp)
				require.Equal(t, ids[:1], scanJobs(t, c, "STATE", "delayed"))
				require.Equal(t, ids[1:], scanJobs(t, c, "STATE", "dead"))
				for i, id := range ids {
					require.Contains(t, show(t, c, id, "body"), fmt.Sprintf(`"steps":{"charge":{"value":"ch_%d"},"cool-off":{"until":`, i+1))
				}
			}
		})
	}
}

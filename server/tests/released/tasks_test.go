//go:build integration

package released

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// batchProgram enqueues a batch of two tasks and runs it. With the ID of such a batch as its second argument, it runs that one instead.
var batchProgram = releasedProgram{
	since: "12fd3036", dir: "testdata/programs/tasks", lacking: []string{"ruby", "php"}, prepare: []string{"QSET", "images", "MAXTRIES", "5"},
	transcript: "resize\nresize\nnotify: 2 of 2\nbatch: 2 done\n",
	check: func(t *testing.T, c *servertest.Client) {
		require.Equal(t, noJobs, c.Do("JSCAN", "BUSYLOOP", "QUEUE", "images", "STATE", "queued", "STATE", "active", "STATE", "dead"))
	},
}

// Today's workers finish a batch that a release has left in its log, or in an export.
func TestStoredBatch(t *testing.T) {
	t.Parallel()
	batchProgram.inEachLanguage(t, checkout, "./server/tests/released/", func(t *testing.T, program runnable) {
		finish := func(p *servertest.Process) {
			c := p.Dial(t)
			batches := scan(t, c, "images")
			require.Len(t, batches, 1)
			require.Equal(t, batchProgram.transcript, program(p.Addr, batches[0].(string)))
			batchProgram.check(t, c)
		}
		for _, release := range releases[slices.Index(releases, batchProgram.since):] {
			data := filepath.Join("..", "durable", "testdata", release)
			dir := t.TempDir()
			output(t, nil, servertest.Need(t, "tar"), "-xzf", filepath.Join(data, "tasks.tar.gz"), "-C", dir)
			finish(servertest.ExecIn(t, filepath.Join(dir, "tasks"), "--profile", "production"))

			p := servertest.Exec(t, "--profile", "production")
			output(t, nil, servertest.Binary(t), "import", filepath.Join(data, "tasks.jsonl"), "--to", p.Addr)
			finish(p)
		}
	})
}

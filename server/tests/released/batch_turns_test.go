//go:build integration

package released

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// taskWorker returns the command for a worker in the sources in root, without its address and queue. It is a driver of package interop.
func taskWorker(t *testing.T, root, language string) []string {
	dir := filepath.Join(root, "client", "internal", "interop", "testdata")
	switch language {
	case "python":
		return []string{servertest.Interpreter(t, "python"), filepath.Join(dir, "python_driver.py")}
	case "node":
		return []string{"env", "NODE_PATH=" + nodeModules(t, root), servertest.Need(t, "node"), filepath.Join(dir, "node_driver.js")}
	}
	program := filepath.Join(t.TempDir(), "driver")
	servertest.Build(t, dir, program, "./go")
	return []string{program}
}

// turnTasks is how many tasks each turn adds. Half of them end in that turn, of which one is dead.
const turnTasks = 10

// The workers of the release and today's each read what the other has saved, while tasks are still to be added and to be counted.
func TestBatchWhileWorkersTakeTurnsWithReleasedOnes(t *testing.T) {
	t.Parallel()
	old := releasedSources(t)
	for _, language := range []string{"go", "python", "node"} {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			workers := [][]string{taskWorker(t, old, language), taskWorker(t, checkout, language)}
			for _, turns := range []int{3, 4} { // so that each of them finishes once
				p := servertest.Exec(t)
				b := newBatchInTurns(p.Dial(t), turns)
				for turn := range turns {
					stop := startWorker(t, append(slices.Clone(workers[turn%2]), p.Addr, "final", "work"))
					b.runTurn(t, turn, turn == turns-1)
					stop()
				}
				want := fmt.Sprintf(`{"total":%d,"done":%d,"dead":%d,"unknown":0}`, turns*turnTasks, turns*(turnTasks-1), turns)
				require.JSONEq(t, want, b.c.Fields("SHOW", b.id, "FULL")["result"].(string))
				require.Contains(t, b.c.GetOne("reports").Body, `"batch":`+want)
				b.c.GetNone("reports")
			}
		})
	}
}

func startWorker(t *testing.T, words []string) (stop func()) {
	cmd := exec.CommandContext(t.Context(), words[0], words[1:]...)
	cmd.Stderr = os.Stderr
	require.NoError(t, cmd.Start())
	return func() {
		require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
		require.NoError(t, cmd.Wait())
	}
}

// batchInTurns is a batch with a part for each turn. The queue of a part is paused until then.
type batchInTurns struct {
	c    *servertest.Client
	id   string
	left []string // the tasks for the next turn
}

func newBatchInTurns(c *servertest.Client, turns int) *batchInTurns {
	var parts []string
	for turn := range turns {
		c.Do("PAUSE", fmt.Sprint("part", turn), "in")
		bodies := strings.Join(slices.Repeat([]string{`"{}"`}, turnTasks), ",")
		parts = append(parts, fmt.Sprintf(`{"queue":"part%d","options":{},"first":%d,"bodies":[%s]}`, turn, turn*turnTasks, bodies))
	}
	body := fmt.Sprintf(`{"task":"disqo.batch","args":{"total":%d,"done":0,"dead":0,"unknown":0,"changed":0,`+
		`"then":{"queue":"reports","options":{},"first":0,"bodies":["{\"task\":\"report\"}"]},"parts":[%s],"waiting":[]}}`,
		turns*turnTasks, strings.Join(parts, ","))
	return &batchInTurns{c: c, id: c.Job("final", body, "RETRY", "30", "MAXTRIES", "25", "KEEP", "86400", "TTL", "604800")}
}

// runTurn lets the worker add a part and count some tasks.
func (b *batchInTurns) runTurn(t *testing.T, turn int, isLast bool) {
	queue := fmt.Sprint("part", turn)
	b.c.Do("PAUSE", queue, "none")
	var ids []string
	for range turnTasks {
		ids = append(ids, b.c.GetOne(queue).ID)
	}
	ending := turnTasks / 2
	if isLast {
		ending = turnTasks
	}
	b.c.Do("BURY", ids[0])
	b.c.Do(slices.Concat([]string{"ACKJOB"}, b.left, ids[1:ending])...)
	b.left = ids[ending:]
	servertest.Until(t, "the worker has counted them", servertest.Timeout, func() bool {
		shown := b.c.Fields("SHOW", b.id)
		var saved struct{ Args struct{ Done, Dead int } }
		require.NoError(t, json.Unmarshal([]byte(shown["body"].(string)), &saved))
		return shown["state"] == "finished" || !isLast && saved.Args.Done+saved.Args.Dead == turn*turnTasks+ending
	})
	b.c.GetNone(queue)
}

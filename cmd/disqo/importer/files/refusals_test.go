package files

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// exportedBatch returns a file with a batch that is older than its tasks, of which the first has finished.
func exportedBatch(t *testing.T, tasks int) (file, finished string) {
	c := servertest.Start(t).Dial(t)
	batch := c.Job("final", "not begun")
	c.Do("GETJOB", "FROM", "final")
	var ids []string
	for range tasks {
		ids = append(ids, c.Job("images", "task", "KEEP", "86400"))
	}
	c.Do("ACKJOB", ids[0])
	body := fmt.Sprintf(`{"task":"disqo.batch","args":{"waiting":["%s"]}}`, strings.Join(ids, `","`))
	require.Equal(t, ":1\r\n", c.Do("NACK", batch, "FREE", "BODY", body))
	return exported(t, c), ids[0]
}

func TestWorkerGetsABatchAfterItsTasks(t *testing.T) {
	t.Parallel()
	const tasks = 2 * batchRecords
	file, finished := exportedBatch(t, tasks)
	to := servertest.Start(t)
	c := to.Dial(t)
	worker := to.Dial(t)
	worker.Send("GETJOB FROM final\r\nQLEN images\r\nWAITJOB " + finished + " 1\r\n")
	servertest.Until(t, "the worker waits", time.Minute, func() bool { return c.Info("clients", "blocked_clients") == "1" })

	_, err := restore(t, to.Addr, file)
	require.NoError(t, err)
	require.Contains(t, worker.Raw(), "disqo.batch")
	require.Equal(t, fmt.Sprintf(":%d\r\n", tasks-1), worker.Raw())
	require.Contains(t, worker.Raw(), "done")
}

func TestBatchStaysBehindWithItsTasks(t *testing.T) {
	t.Parallel()
	file, _ := exportedBatch(t, 2)
	to := servertest.Start(t)
	c := to.Dial(t)
	c.Do("PAUSE", "images", "in")
	output, err := restore(t, to.Addr, file)
	require.EqualError(t, err, "2 jobs left behind")
	require.Contains(t, output, "a batch waits for the jobs that were left behind")
	require.Equal(t, ":0\r\n", c.Do("QLEN", "final"))

	c.Do("PAUSE", "images", "none")
	_, err = restore(t, to.Addr, file)
	require.NoError(t, err)
	require.Equal(t, ":1\r\n", c.Do("QLEN", "final"))
}

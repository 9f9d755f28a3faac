//go:build integration

package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// The overview names the tasks that the workers of any package give back, until their jobs run or are gone.
func TestUnknownTasks(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 2, "--http-port", "any")
	c := nodes[0].Dial(t)
	giveBack := func(queue, task, reason string) string {
		return fail(t, c, queue, fmt.Sprintf(`{"task":%q}`, task), "FREE", "DELAY", "300", "REASON", reason)
	}
	servertest.Each(c, make([]int, 2000), func(int) []string { return []string{"ADDJOB", "later", `{"task":"remind"}`, "0", "DELAY", "3600"} })
	fail(t, c, "logs", `{"task":"log","args":{"line":"unknown task log"}}`, "DELAY", "3600", "REASON", "KeyError: unknown task log")
	deployed := giveBack("orders", "fulfil", "unknown task fulfil")
	giveBack("mail", "<img src=x>", `task "<img src=x>" is not registered with this worker`)
	done := giveBack("photos", "resize", "the task resize is not registered with this worker\nNotReady: the task resize is not registered with this worker\n    at App.run (app.js:200:13)")
	b := open(t, nodes[1].Dial(t), "", false)
	b.allow("404")
	names := func(items ...string) {
		b.until(fmt.Sprintf("[...document.querySelectorAll('#unknown li')].map((e) => e.innerText).sort().join() === %q", strings.Join(items, ",")))
	}
	names("<img src=x> in the queue mail", "fulfil in the queue orders", "resize in the queue photos")
	b.hasNoMarkup()
	b.click("resize")
	b.seeIn("h1", "Task: resize")
	b.rows(1)

	b.visit("#/")
	require.Equal(t, ":1\r\n", c.Do("ENQUEUE", deployed))
	suspend(t, c, "orders", 3600, fmt.Sprintf(`"load":{"value":%q}`, strings.Repeat("x", 5000)), sleepEntry("cool-off", 3600)) // it keeps its reason
	require.Equal(t, ":1\r\n", c.Do("ACKJOB", done))
	names("<img src=x> in the queue mail")
	bury(t, c, jobsIn(t, c, "mail", "delayed")[0])
	b.until("document.getElementById('unknown').hidden")
}

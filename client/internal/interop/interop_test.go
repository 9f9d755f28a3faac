//go:build integration

package interop

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestEachLanguageRunsTheTasksOfAll(t *testing.T) {
	t.Parallel()
	drivers := prepareDrivers(t)
	broker := servertest.Exec(t)
	for _, worker := range languages {
		t.Run(worker, func(t *testing.T) {
			t.Parallel()
			a := &app{t: t, drivers: drivers, addrs: []string{broker.Addr}, queue: worker}
			a.work(worker)
			const text = "Grüße, 世界 🎉 \"a\\b\" </script>\t\n\u2028"
			for i, producer := range languages {
				want, err := json.Marshal(map[string]any{"text": text, "number": 1<<53 - 1, "from": producer, "by": worker})
				require.NoError(t, err)
				require.JSONEq(t, string(want), a.call(producer, "echo", text))

				size := 200 + 100*i
				id := a.call(producer, "batch", strconv.Itoa(size))
				require.JSONEq(t, counts(size), a.call(producer, "wait", id))
				a.await(report(size))
			}

			c := broker.Dial(t)
			id := c.Job(worker, `{"args": {"number": 1, "text": "by hand", "later": []}, "task": "echo", "later": 1}`, "KEEP", "60")
			servertest.Until(t, "the task is done", testTimeout, func() bool { return strings.Contains(c.Do("WAITJOB", id, "100"), "done") })
			require.Contains(t, c.Do("WAITJOB", id, "100", "WITHRESULT"), "by hand")
		})
	}
}

// The name of an application decides which schedules it removes, whatever language has declared them.
func TestApplyInEachLanguage(t *testing.T) {
	t.Parallel()
	drivers := prepareDrivers(t)
	addrs := []string{servertest.Exec(t).Addr}
	shop := &app{t: t, drivers: drivers, addrs: addrs, queue: "shop"}
	billing := &app{t: t, drivers: drivers, addrs: addrs, queue: "billing"}
	previous := ""
	for i, language := range languages {
		require.Equal(t, previous, shop.call(language, "apply", language))
		previous = language
		next := languages[(i+1)%len(languages)]
		require.Empty(t, billing.call(next, "apply", "invoices"))
	}
	require.Equal(t, "invoices", billing.call("python", "apply", "reminders"))
}

func counts(size int) string {
	return fmt.Sprintf(`{"total": %d, "done": %d, "dead": %d, "unknown": 0}`, size, size-size/100, size/100)
}

func report(size int) string {
	return fmt.Sprintf("report %d %d %d 0\n", size, size-size/100, size/100)
}

// The workers of all languages take turns with one batch.
func TestLargestBatchSurvivesKills(t *testing.T) {
	const size = 10_000
	a := &app{t: t, drivers: prepareDrivers(t), queue: "q"}
	var nodes []*servertest.Process
	for range 5 {
		n := servertest.Exec(t, "--cluster-node-timeout", "4000")
		nodes = append(nodes, n)
		a.addrs = append(a.addrs, n.Addr)
	}
	servertest.JoinAt(t, a.addrs...)
	first := a.work("go")
	id := a.call("python", "batch", strconv.Itoa(size))
	a.await("child ") // the worker is still adding tasks
	require.NoError(t, first.Kill())
	for _, language := range languages {
		a.work(language)
	}
	servertest.Until(t, "half of the tasks are done", testTimeout, func() bool { return strings.Count(a.output.String(), "child ") > size/2 })
	nodes[0].Kill(t) // all clients use it

	require.JSONEq(t, counts(size), a.call("go", "wait", id))
	a.await("report ")
	require.Equal(t, []string{strings.TrimSpace(report(size))}, a.printed("report"))
	require.Len(t, a.printed("child"), size-size/100)
}

func TestCostOfABatchIsProportional(t *testing.T) {
	drivers := prepareDrivers(t)
	for _, language := range languages {
		cost := func(size int) (commands, bytes float64) {
			broker := servertest.Exec(t)
			a := &app{t: t, drivers: drivers, addrs: []string{broker.Addr}, queue: "q"}
			a.work(language)
			a.call(language, "batch", strconv.Itoa(size))
			a.await(report(size))
			c := broker.Dial(t)
			traffic := c.InfoNumber("total_net_input_bytes") + c.InfoNumber("total_net_output_bytes")
			return float64(c.InfoNumber("total_commands_processed")) / float64(size), float64(traffic) / float64(size)
		}
		fewCommands, fewBytes := cost(1000)
		manyCommands, manyBytes := cost(10_000)
		t.Logf("%s, for each of 1,000 and 10,000 tasks: %.1f and %.1f commands, %.0f and %.0f bytes", language, fewCommands, manyCommands, fewBytes, manyBytes)
		require.Less(t, manyCommands, 2*fewCommands, language)
		require.Less(t, manyBytes, 3*fewBytes, language)
	}
}

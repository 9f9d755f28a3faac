//go:build integration

package interop

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// With -v, it reports what the batches cost in the half minute after their first one.
func TestThousandWaitingBatches(t *testing.T) {
	const (
		batches    = 1000
		tasks      = 10
		halfMinute = 6 * batches // NACKs
	)
	drivers := prepareDrivers(t)
	body := fmt.Sprintf(`{"task":"disqo.batch","args":{"total":%d,"done":0,"dead":0,"unknown":0,"changed":0,`+
		`"then":{"queue":"reports","first":0,"bodies":["{\"task\":\"report\"}"]},"parts":[{"queue":"unserved","first":0,"bodies":[%s]}],"waiting":[]}}`,
		tasks, strings.Join(slices.Repeat([]string{`"{}"`}, tasks), ","))
	for _, language := range languages {
		t.Run(language, func(t *testing.T) {
			broker := servertest.Exec(t)
			c := broker.Dial(t)
			a := &app{t: t, drivers: drivers, addrs: []string{broker.Addr}, queue: "q"}
			worker := a.work(language)
			alone := medianTurnaround(c)
			for range batches {
				c.Job("q", body, "KEEP", "86400", "TTL", "604800")
			}
			c.Await(strconv.Itoa(batches*tasks), "QLEN unserved")
			awaitNacks(t, c, halfMinute)

			start := time.Now()
			used := cpuTime(t, worker)
			commands := c.InfoNumber("total_commands_processed")
			awaitNacks(t, c, halfMinute)
			seconds := time.Since(start).Seconds()
			t.Logf("%.1f %% of a core, and %.0f commands a second", 100*(cpuTime(t, worker)-used).Seconds()/seconds,
				float64(c.InfoNumber("total_commands_processed")-commands)/seconds)
			t.Logf("a task takes %v beside them, and %v alone", medianTurnaround(c), alone)
			require.EqualValues(t, batches+2*turnarounds, c.Fields("QSTAT", "q")["jobs-out"], "each batch was delivered once")

			c.Do("QPURGE", "unserved")
			c.Await(strconv.Itoa(batches), "QLEN reports")
		})
	}
}

const turnarounds = 200

// medianTurnaround returns how long it takes from the ADDJOB of a task to its outcome.
func medianTurnaround(c *servertest.Client) time.Duration {
	var times []time.Duration
	for range turnarounds {
		start := time.Now()
		c.Do("WAITJOB", c.Job("q", `{"task":"echo","args":{"text":"","number":1}}`, "KEEP", "60"), "0")
		times = append(times, time.Since(start))
	}
	slices.Sort(times)
	return times[turnarounds/2].Round(10 * time.Microsecond)
}

// awaitNacks returns after so many further NACKs. It asks seldom, because its own commands count too.
func awaitNacks(t *testing.T, c *servertest.Client, n int) {
	nacks := func() (calls int) {
		_, err := fmt.Sscanf(c.Info("commandstats", "cmdstat_nack"), "calls=%d", &calls)
		require.NoError(t, err)
		return calls
	}
	want := nacks() + n
	require.Eventually(t, func() bool { return nacks() >= want }, testTimeout, 200*time.Millisecond)
}

func cpuTime(t *testing.T, p *os.Process) time.Duration {
	const tick = 10 * time.Millisecond
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Pid))
	if err != nil {
		servertest.Missing(t, "the CPU time of a process needs Linux: %v", err)
	}
	_, afterName, _ := strings.CutLast(string(stat), ")")
	fields := strings.Fields(afterName)
	var user, system time.Duration
	_, err = fmt.Sscan(fields[11]+" "+fields[12], &user, &system)
	require.NoError(t, err)
	return (user + system) * tick
}

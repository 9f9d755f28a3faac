package exporter

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// exec runs a transaction, and returns its replies.
func exec(t *testing.T, c *servertest.Client, commands ...[]string) []any {
	t.Helper()
	commands = append(append([][]string{{"MULTI"}}, commands...), []string{"EXEC"})
	reply := servertest.Each(c, commands, func(words []string) []string { return words })[len(commands)-1]
	require.NotRegexp(t, "(?m)^-", reply)
	return servertest.Decode(t, reply).([]any)
}

func TestElementsMoveBetweenTheAnswersOfTwoNodes(t *testing.T) {
	t.Parallel()
	const count = 500
	nodes := servertest.Cluster(t, 3)
	c := nodes[0].Dial(t)
	push := []string{"LPUSH", "tasks"}
	for i := range count {
		push = append(push, fmt.Sprint(i))
	}
	c.Do(push...)
	var stop atomic.Bool
	var workers sync.WaitGroup
	defer workers.Wait()
	defer stop.Store(true)
	for _, s := range nodes {
		worker := s.Dial(t)
		workers.Go(func() {
			for !stop.Load() {
				servertest.Each(worker, []string{"RPOPLPUSH tasks working", "RPOPLPUSH working tasks"}, strings.Fields)
			}
		})
	}
	for i := range 60 {
		jobs, _ := exported(t, nodes[i%len(nodes)])
		require.Equal(t, count, len(jobs))
	}
}

func TestNewMemberEndsTheExport(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	c := s.Dial(t)
	c.Do(append([]string{"RPUSH", "list"}, largeBodies("")...)...)
	cursor := fmt.Sprintf("%s", servertest.Decode(t, c.Do("EXPORT", "JOBS", "0")).([]any)[0])
	servertest.Join(t, s, servertest.Start(t))
	require.True(t, strings.Contains(c.Do("EXPORT", "JOBS", cursor), "start it again"))
}

func TestExportWaitsForEarlierTransactions(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	exchange := s.Broker.Node.Searcher.BeginExchange()
	require.Contains(t, s.Dial(t).Do("EXPORT", "JOBS", "0"), "-TRYAGAIN")
	s.Broker.Node.Searcher.EndExchange(exchange)
	code, stderr := call(s, io.Discard, "-")
	require.Equal(t, exitDone, code, stderr)
}

//go:build integration

package fleet

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// scoped matches the commands that wait for all nodes, unless they have the word LOCAL.
const scoped = `^(QLEN|QPEEK|QSTAT|SHOW|JSCAN|QSCAN|GETJOB .*NOHANG) `

// Each worker has a reason to send such commands: it has two queues, and the job of a core package is postponed.
func TestWorkersAskOneNode(t *testing.T) {
	t.Parallel()
	apps := []string{"go-postpone", "python-postpone", "ruby-postpone", "php-postpone", "node-postpone", "celery", "laravel"}
	newScenario(t, apps, startNode(t)).step("work", func(t *testing.T, a *app) {
		p := a.behindProxy()
		a.Queues = append(a.Queues, a.name+"-empty")
		if a.variant == "postpone" {
			a.add("postpone a")
		}
		a.add("ok b")
		w := a.work()
		a.await("done b")
		a.stop(w)
		seen := p.seen(scoped)
		require.NotEmpty(t, seen)
		for _, e := range seen {
			if !strings.HasSuffix(e.command, " CLUSTER") { // these totals come from the background
				require.Regexp(t, ` LOCAL\b`, e.command)
			}
		}
	})
}

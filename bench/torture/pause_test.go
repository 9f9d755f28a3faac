package torture

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// Jobs that stay hidden make a pause, even if others come at once, or come twice.
func TestBacklogPause(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := &backlog{waiting: map[string]bool{"a": true, "b": true, "c": true}}
		b.meter.restart()
		for _, id := range []string{"a", "a", "a", "b"} {
			time.Sleep(time.Second)
			b.delivered(id)
		}
		pause, hidden := b.result()
		require.Equal(t, 3*time.Second, pause)
		require.Equal(t, 1, hidden)

		time.Sleep(5 * time.Second)
		b.delivered("c")
		time.Sleep(time.Minute) // nothing waits
		pause, hidden = b.result()
		require.Equal(t, 5*time.Second, pause)
		require.Zero(t, hidden)
	})
}

func TestReportHasThePauseOfEachFault(t *testing.T) {
	t.Parallel()
	r := Report{Runs: []Run{
		{Name: "freeze", Cluster: &ClusterRun{}, Rounds: []Round{{Pause: 2500 * time.Millisecond}, {Pause: time.Second}}},
		{Name: "kill-one", Cluster: &ClusterRun{}, Rounds: []Round{{Pause: 20 * time.Second, Hidden: 50}}},
	}}
	require.Regexp(t, `pause s\n +freeze .* 2\.5\n +kill-one .* >20\.0\n`, r.String())
}

package httpapi

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store"
)

// The counts of a dropped queue are remembered, for a limited number of queues.
func TestCountersOfDroppedQueues(t *testing.T) {
	t.Parallel()
	b, p := &fakeBroker{}, newSteadyCounters()
	scrape := func(name string, created int64, acked uint64) uint64 {
		q := store.QueueStat{Name: name, Created: created}
		q.Counts.Events[store.EventAcked] = acked
		b.update(func(f *brokerState) { f.Queues = []store.QueueStat{q} })
		return p.scrapedQueues(b)[0].Counts.Events[store.EventAcked]
	}
	require.EqualValues(t, 5, scrape("mail", 1, 5))
	require.EqualValues(t, 7, scrape("mail", 1, 7))
	require.EqualValues(t, 7, scrape("mail", 2, 0), "dropped and created again")
	require.EqualValues(t, 8, scrape("mail", 2, 1))
	require.EqualValues(t, 2, scrape("sms", 3, 2))
	require.EqualValues(t, 17, scrape("mail", 4, 9))
	for i := range 2 * queuesRememberedMax {
		scrape(fmt.Sprint(i), 5, 1)
		require.LessOrEqual(t, len(p.byQueue), queuesRememberedMax)
	}
}

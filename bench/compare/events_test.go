package compare

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEventsNameMissedGoals(t *testing.T) {
	t.Parallel()
	met := EventReport{{List: Bystander{Wait: time.Second}, WaitMax: time.Second, Count: 5, WantedCount: 5, RateShare: 0.5}}
	require.NoError(t, met.Err())
	require.Contains(t, met.String(), "clients keep 50%")
	for want, e := range map[string]EventResult{
		"waited longer than 1s":        {List: Bystander{Wait: 2 * time.Second}, WaitMax: time.Second},
		`got the error "NOREPL"`:       {Queue: Bystander{Errors: 1, FirstError: "NOREPL"}},
		"4 jobs are left instead of 5": {Count: 4, WantedCount: 5},
		"of the backlog waited":        {Own: Bystander{Wait: 2 * time.Second}, WaitMax: time.Second},
		"the leader changed":           {LeaderChanged: true},
		"less than 50% of their rate":  {RateShare: 0.2},
	} {
		require.ErrorContains(t, EventReport{e}.Err(), want)
	}
}

func TestEventOptions(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]EventOptions{
		"a backlog is 9": {Backlogs: []int{9}}, "no event matches": {Only: "nothing"}, "missing closing": {Only: "("},
	} {
		_, err := Events(t.Context(), o)
		require.ErrorContains(t, err, want)
	}
}

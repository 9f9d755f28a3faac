package task

import (
	"errors"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func batchOf(id string, total int) *followed {
	return &followed{id: id, state: batchState{Counts: Counts{Total: total}}, changedAt: time.Now()}
}

func TestRosterIsBounded(t *testing.T) {
	for name, c := range map[string]struct{ total, fit int }{
		"batches": {1, 2 * rosterBatches},
		"bytes":   {MaxBatch, 2*rosterBytes/(MaxBatch*taskBytes) + 1},
	} {
		r := roster{byID: map[string]*entry{}}
		for i := range c.fit + 5 {
			require.True(t, r.put(batchOf(strconv.Itoa(i), c.total)))
		}
		require.Equal(t, c.fit, r.size(), name)

		busy, _ := r.take(0)
		r.giveBack(busy, counted)
		require.Equal(t, c.fit, r.size(), name)
		for range c.fit - 1 {
			b, _ := r.take(0)
			r.giveBack(b, idle)
		}
		require.Equal(t, c.fit/2, r.size(), name)
	}
}

func TestEarlierDeliveryDoesNotRemoveALaterOne(t *testing.T) {
	r := roster{byID: map[string]*entry{}}
	r.put(batchOf("a", 1))
	earlier, _ := r.take(0)
	later := batchOf("a", 1)
	r.put(later)
	r.giveBack(earlier, adding)
	r.forget(earlier)
	require.Len(t, r.due, 1)
	require.Same(t, later, r.all()[0])
	r.forget(later)
	require.Zero(t, r.bytes)
	require.Empty(t, r.due)
}

func TestOnlyRefusedTasksStay(t *testing.T) {
	no := errors.New("refused")
	p := part{First: 10, Bodies: []string{"a", "b", "c", "d", "e", "f"}}
	require.Equal(t, []part{{First: 11, Bodies: []string{"b", "c"}}, {First: 14, Bodies: []string{"e", "f"}}}, p.without([]error{nil, no, no, nil, no}))
	require.Empty(t, p.without(make([]error, 6)))
}

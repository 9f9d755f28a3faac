package broker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/node/admission"
)

// sampledRefusals feeds samples to the state in virtual time, and counts what would be logged.
type sampledRefusals struct {
	refusals
	elapsed        time.Duration
	warnings, ends int
}

func (r *sampledRefusals) pass(span time.Duration, s refusalSample) (shown admission.Cause) {
	for end := r.elapsed + span; r.elapsed < end; r.elapsed += SampleEvery {
		warning, ended := r.observe(time.Unix(0, 0).Add(r.elapsed), s)
		if warning != "" {
			r.warnings++
		}
		if ended != nil {
			r.ends++
		}
	}
	return r.worst(s.cause)
}

func TestRefusalsAtTheLimitAreOneState(t *testing.T) {
	t.Parallel()
	for _, cause := range admission.Causes {
		var r sampledRefusals
		near := refusalSample{near: true, peersNear: true}
		require.Equal(t, admission.None, r.pass(time.Minute, near))
		for range 20 {
			require.Equal(t, cause, r.pass(SampleEvery, refusalSample{cause: cause}))
			require.Equal(t, cause, r.pass(9*time.Second, near))
		}
		require.Equal(t, admission.None, r.pass(calmNearLimit, near))
		require.Equal(t, []int{1, 1}, []int{r.warnings, r.ends}, cause)
	}
}

func TestRefusalsBetweenSamples(t *testing.T) {
	t.Parallel()
	var r sampledRefusals
	var s refusalSample
	ofMemory := &s.counts[1]
	*ofMemory++
	require.Equal(t, admission.None, r.pass(SampleEvery, s), "an oversized push does not make a node full")
	s.near = true
	for range 10 {
		*ofMemory++
		require.Equal(t, admission.Memory, r.pass(20*time.Second, s))
	}
	require.EqualValues(t, 10, r.period.refused)
	s.near = false
	require.Equal(t, admission.None, r.pass(calmWithRoom, s))
	require.Equal(t, []int{1, 1}, []int{r.warnings, r.ends})
}

func TestRefusalsAreLoggedAgainOnlyIfWorse(t *testing.T) {
	t.Parallel()
	var r sampledRefusals
	for _, step := range []struct {
		cause    admission.Cause
		warnings int
	}{
		{admission.LargeQueues, 1}, {admission.Peers, 2}, {admission.Memory, 2}, {admission.LargeQueues, 2}, {admission.Memory, 2},
		{admission.Disk, 3}, {admission.None, 3}, {admission.LargeQueues, 4},
	} {
		require.Equal(t, step.cause, r.pass(time.Minute, refusalSample{cause: step.cause}))
		require.Equal(t, step.warnings, r.warnings, step.cause)
	}
}

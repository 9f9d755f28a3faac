package schedule

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Each time of the schedule has either a job or a count.
func TestFailedRunsAreCountedOnce(t *testing.T) {
	t.Parallel()
	for peers, duringFailure := range map[int]uint32{0: 59, 2: 53} {
		n := newMayNode(t)
		n.peers = peers
		start := n.now
		n.declare("s", "@every 1s", "q", "b")
		n.addErr = model.ErrPaused
		n.pass(time.Minute)
		require.Equal(t, duringFailure, n.Stored("s").Skips.Count)
		n.addErr = nil
		n.pass(10 * time.Second)
		require.Len(t, n.jobs, 10)
		require.Equal(t, wire.Skips{Count: 60, Cause: wire.SkipPause, At: start + 60_000}, n.listed()[0].Skips)
	}
}

func TestLateRunIsNotSkipped(t *testing.T) {
	t.Parallel()
	n := newMayNode(t)
	n.declare("s", "@every 1h", "q", "b")
	n.addErr = model.ErrPaused
	n.pass(90 * time.Minute)
	n.addErr = nil
	n.pass(time.Hour)
	require.Len(t, n.jobs, 2)
	require.Zero(t, n.listed()[0].Skips)
}

func TestMissedRunsShowAtOnce(t *testing.T) {
	t.Parallel()
	for when, missed := range map[string]uint32{"TZ=UTC 0 3 * * *": 30, "@every 7m": 6171, "TZ=UTC */10 * * * *": 4320} {
		n := newMayNode(t)
		n.declareCatchUp(when, CatchUpNever)
		n.now += unit.Millis((30*24*time.Hour + 2*time.Minute).Milliseconds())
		n.start(false)
		skips := n.listed()[0].Skips
		require.Equal(t, []any{missed, wire.SkipMissed}, []any{skips.Count, skips.Cause}, when)
		n.pass(4 * time.Hour)
		require.Equal(t, skips, n.Stored("s").Skips, when)
		require.Equal(t, skips, n.listed()[0].Skips, when)
	}
}

func TestTakenKey(t *testing.T) {
	t.Parallel()
	id := jobid.ID{7}
	for name, test := range map[string]struct {
		key    string
		holder model.Taken
		want   string
	}{
		"the key of the run":      {"", model.Taken{ID: id}, ""},
		"the job of the same run": {"k", model.Taken{ID: id, Age: 2000}, ""},
		"an earlier job":          {"k", model.Taken{ID: id, Age: 62_000}, "unique"},
		"only its key is left":    {"k", model.Taken{ID: id}, "unique"},
		"a dead job":              {"k", model.Taken{ID: id, Age: 62_000, Dead: true}, "dead-job"},
	} {
		n := newMayNode(t)
		n.rank = 1
		n.options.Job = func([][]byte) (*model.Spec, error) { return &model.Spec{Unique: []byte(test.key)}, nil }
		n.addErr = &test.holder
		n.declare("s", "@every 1m", "q", "b")
		n.pass(70 * time.Second)
		s := n.listed()[0]
		require.EqualValues(t, 1, s.Runs, name)
		if test.want == "" {
			require.Zero(t, s.Skips, name)
		} else {
			require.Equal(t, []any{uint32(1), test.want, id}, []any{s.Skips.Count, s.Skips.Cause.String(), s.Skips.Job}, name)
		}
	}
}

// Another node declares the schedule again before it has heard of the skipped runs.
func TestSkipsSurviveADeclaration(t *testing.T) {
	t.Parallel()
	n := newMayNode(t)
	n.addErr = model.ErrMaxLen
	n.declare("s", "@every 1m", "q", "b")
	n.pass(150 * time.Second)
	again := n.Stored("s")
	again.At = n.now
	again.Skips = wire.Skips{}
	n.receive(again)
	require.Equal(t, []any{uint32(2), again.At}, []any{n.Stored("s").Skips.Count, n.Stored("s").At})
	n.declare("s", "@every 2m", "q", "b")
	require.Zero(t, n.listed()[0].Skips)
}

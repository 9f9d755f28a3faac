package protocol_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

const (
	weekSeconds = 7 * 86_400
	weekAgo     = (storetest.T0 - weekSeconds*1000) * 1e6
)

// weekOld describes a job of the queue q from an export, with an hour left.
func weekOld(r *storetest.Shard, body string, place int64) *model.Spec {
	spec := r.Spec("q", body)
	spec.Restored = &model.Restored{Created: unit.Nanos(weekAgo + unit.Millis(place)), TTLLeft: 3_600_000}
	return spec
}

func restoreIn(r *storetest.Shard, spec *model.Spec) model.Presence {
	r.T.Helper()
	found, _, err := r.S.Restore(r.Now, new(*spec), &r.Fx)
	require.NoError(r.T, err)
	r.Check()
	return found
}

func restoreAt(n *storetest.Node, spec *model.Spec) (found model.Presence) {
	spec.Adder = storetest.Adder{ID: spec.ID}
	n.Apply(func(*protocol.Shard) { found = restoreIn(n.Shard, spec) })
	return found
}

// forRestoredStates runs a test for each kind and state of a job, with and without a key. A delayed job is due after 100 seconds.
func forRestoredStates(t *testing.T, test func(t *testing.T, describe func(*storetest.Shard) *model.Spec, want model.State)) {
	states := map[string]model.State{"queued": model.Queued, "overdue": model.Queued, "delayed": model.Delayed, "backing off": model.Delayed, "dead": model.Dead}
	for name, want := range states {
		for _, kind := range []jobkind.Kind{jobkind.Plain, jobkind.Element, jobkind.Tube} {
			for _, key := range []string{"", "key"} {
				describe := func(r *storetest.Shard) *model.Spec {
					spec := weekOld(r, "body", 0)
					spec.Restored.Kind = kind
					spec.Tracked = kind == jobkind.Tube
					spec.Unique = []byte(key)
					if kind == jobkind.Element {
						spec.Restored.TTLLeft = 0
					}
					giveRestoredState(spec, name)
					return spec
				}
				t.Run(fmt.Sprint(name, " ", kind, " ", key), func(t *testing.T) { test(t, describe, want) })
			}
		}
	}
}

func giveRestoredState(spec *model.Spec, name string) {
	switch r := spec.Restored; name {
	case "overdue":
		spec.Delay = 60
		r.Due = weekAgo/1e6 + 60_000
	case "delayed":
		spec.Delay = weekSeconds + 100
		r.Due = storetest.T0 + 100_000
	case "backing off":
		r.Due = storetest.T0 + 100_000
		r.Counts.Nacks = 2
	case "dead":
		spec.Attributes = &wire.Attributes{Priority: 5, Generation: 3, DiedAt: weekAgo/1e6 + 9, Reason: []byte("why"), Yield: 8}
		r.Failure = &wire.Failure{At: weekAgo/1e6 + 9, Worker: "w", Kicks: 1}
	}
}

func TestRestoredJobSurvivesARestart(t *testing.T) {
	t.Parallel()
	forRestoredStates(t, func(t *testing.T, describe func(*storetest.Shard) *model.Spec, want model.State) {
		l := storetest.NewLoggedShard(t, 1)
		l.S.SetView(&model.View{})
		spec := describe(l.Shard)
		require.Equal(t, model.Absent, restoreIn(l.Shard, spec))
		l.SaveRecords()
		restarted, _ := l.Restart(model.Trust{Complete: true})
		for _, r := range []*storetest.Shard{l.Shard, restarted} {
			r.Pass(99)
			h := r.S.Table.Handle(&spec.ID)
			j := r.Get(spec.ID)
			require.Equal(t, want, r.S.Queues.PhaseOf(h))
			require.Equal(t, spec.Restored.Kind, r.S.Table.KindOf(h, r.S.Table.Slot(h)))
			require.Equal(t, []any{int64(weekAgo), string(spec.Unique), spec.Restored.Counts.Nacks}, []any{int64(j.Created), j.Key, j.Nacks})
			require.Equal(t, want == model.Dead, j.Failure != nil)
			require.Equal(t, unit.Nanos(storetest.T0), r.S.Table.Added(h)/1e6)
			require.Equal(t, model.Present, restoreIn(r, spec))
			r.Pass(2)
			require.Equal(t, want != model.Dead, len(r.Fetch("q", 1)) == 1)
			r.Pass(3500)
			require.Equal(t, spec.Restored.TTLLeft == 0, r.S.Table.Lives(&spec.ID))
		}
	})
}

func TestRestoredJobHasItsStateAtAllHolders(t *testing.T) {
	t.Parallel()
	forRestoredStates(t, func(t *testing.T, describe func(*storetest.Shard) *model.Spec, want model.State) {
		m := storetest.NewMesh(t, 3)
		spec := describe(m.Nodes[0].Shard)
		spec.Repl = 3
		spec.Sync = 2
		early := &storetest.Waiter{}
		if want != model.Queued {
			early = m.Nodes[0].Block("q")
		}
		require.Equal(t, model.Absent, restoreAt(m.Nodes[0], spec))
		m.Pass(2000)
		require.Contains(t, m.Nodes[0].Added, spec.ID)
		require.NoError(t, m.Nodes[0].Added[spec.ID])
		require.False(t, early.Claimed)
		for _, n := range m.Nodes {
			require.Equal(t, want, n.S.Queues.PhaseOf(n.S.Table.Handle(&spec.ID)))
			require.GreaterOrEqual(t, n.S.Table.Added(n.S.Table.Handle(&spec.ID)).Millis(), storetest.T0)
		}
	})
}

func TestRestoredJobLeavesAFullNode(t *testing.T) {
	t.Parallel()
	for state, want := range map[string]int{"queued": 1, "delayed": 0, "backing off": 0, "dead": 0} {
		m := storetest.NewMesh(t, 3)
		spec := weekOld(m.Nodes[0].Shard, "body", 0)
		spec.Repl = 2
		spec.Sync = 2
		spec.External = true
		giveRestoredState(spec, state)
		restoreAt(m.Nodes[0], spec)
		m.Pass(2000)
		require.Equal(t, 2, m.JobCount(), state)
		require.Equal(t, want, m.CountInState(spec.ID, "queued"), state)
	}
}

func TestRestoredJobOutlivesALatePurge(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	spec := weekOld(m.Nodes[0].Shard, "body", 0)
	spec.Repl = 3
	spec.Sync = 2
	m.ExtraDelay = map[[2]int]unit.Millis{{1, 2}: 500}
	m.PurgeAll(1, "q")
	m.Run(100)
	require.Equal(t, model.Absent, restoreAt(n, spec))
	m.Run(2000)
	require.Equal(t, []string{"queued", "active", "active"}, m.States(spec.ID))

	m.PurgeAll(0, "q")
	require.Equal(t, model.Unsettled, restoreAt(n, spec))
	m.Run(5000)
	require.Equal(t, model.Absent, restoreAt(n, spec))
}

func TestRestoreWaitsForAMajorityUnlessForced(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	spec := weekOld(m.Nodes[0].Shard, "body", 0)
	spec.Repl = 3
	spec.Sync = 2
	restoreAt(n, spec)
	m.Run(100)
	m.Fail(1, 2)
	spec.Sync = 1
	n.Ack(spec.ID)
	n.Apply(func(s *protocol.Shard) { s.HurryAck(m.Now, &spec.ID, &n.Fx) })
	m.Run(100)
	require.Equal(t, model.Unsettled, restoreAt(n, spec))
	n.Apply(func(s *protocol.Shard) { s.ForceAck(m.Now, &spec.ID, &n.Fx) })
	m.Run(100)
	require.Equal(t, model.Absent, restoreAt(n, spec))
	m.Run(100)
	require.Equal(t, []string{"queued", "down", "down"}, m.States(spec.ID))
}

func TestRestoreForgetsAnOrphanAck(t *testing.T) {
	t.Parallel()
	n := storetest.NewMesh(t, 2).Nodes[0]
	spec := weekOld(n.Shard, "body", 0)
	n.Ack(spec.ID)
	require.Equal(t, model.Unsettled, restoreAt(n, spec))
	require.Equal(t, model.Absent, restoreAt(n, spec))
}

func TestRestoreReplacesADeletionButNoResult(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	spec := weekOld(r, "body", 0)
	spec.Attributes = &wire.Attributes{Keep: 60}
	restoreIn(r, spec)
	r.S.Discard(r.Now, &spec.ID, &r.Fx)
	require.Equal(t, model.Present, r.S.Presence(r.Now, &spec.ID, func(string) bool { return false }))
	require.Equal(t, model.Absent, restoreIn(r, spec))
	r.S.Ack(r.Now, &spec.ID, &r.Fx)
	require.Equal(t, model.HasResult, restoreIn(r, spec))
}

func TestRestoredListKeepsOrderAndDirection(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	for body, place := range map[string]int64{"a": 1, "b": 2, "c": 3, "from the future": 2 * weekSeconds * 1e9} {
		spec := weekOld(r, body, place)
		spec.Restored.Kind = jobkind.Element
		spec.Restored.Tail = model.Left
		restoreIn(r, spec)
	}
	r.PushTo("q", model.Left, "new")
	require.Equal(t, []string{"new", "from the future", "c", "b", "a"}, r.FromLeft("q"))
	require.Equal(t, []string{"a"}, r.Fetch("q", 1))
}

func TestRestoredMemberHasItsLatestScore(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	scored := func(score int64) model.Presence {
		spec := weekOld(r, "m", score)
		spec.Restored.Kind = jobkind.Member
		spec.Restored.TTLLeft = 0
		spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, Scored: true, Score: float64(score)}
		return restoreIn(r, spec)
	}
	require.Equal(t, []model.Presence{model.Absent, model.Absent, model.Present}, []model.Presence{scored(1), scored(3), scored(2)})
	require.Equal(t, 1, r.S.Jobs())
	_, _, err := r.S.Restore(r.Now, weekOld(r, "job", 0), &r.Fx)
	require.ErrorIs(t, err, model.ErrWrongType)
}

func TestRestoredJobIsNotTooOldForWorking(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	spec := weekOld(r, "body", 0)
	restoreIn(r, spec)
	r.Fetch("q", 1)
	require.NoError(t, storetest.ErrorOf(r.S.WorkingOn(r.Now, &spec.ID, 0, &r.Fx)))
}

package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

func TestCutoffSparesOnlyLaterImports(t *testing.T) {
	t.Parallel()
	for cutoff, spared := range map[wire.Cutoff]bool{
		0: false, wire.BeforeImports: true, wire.CutoffAfter(storetest.T0 - 1): true, wire.CutoffAfter(storetest.T0): false,
	} {
		for kind := range 3 {
			n := storetest.NewMesh(t, 2).Nodes[0]
			spec := weekOld(n.Shard, "body", 0)
			restoreAt(n, spec)
			end := []wire.Message{
				&wire.SetAck{ID: spec.ID, Holders: nodeset.Of(1), Cutoff: cutoff},
				&wire.OrphanAck{ID: spec.ID, Cutoff: cutoff},
				&wire.DelJob{ID: spec.ID, Cutoff: cutoff},
			}[kind]
			n.Apply(func(s *protocol.Shard) { require.NoError(t, s.Receive(n.Now, 1, wire.Wrap(end), &n.Fx)) })
			require.Equal(t, spared, n.S.Table.Lives(&spec.ID), "%#v", end)
		}
	}
}

// The node that is away has ended or moved the job of an earlier import, and nobody has heard of that.
func TestImportOutlivesAnUnsentEnd(t *testing.T) {
	t.Parallel()
	for _, moves := range []bool{false, true} {
		m := storetest.NewMesh(t, 3)
		n := m.Nodes[0]
		away := m.Nodes[2]
		spec := weekOld(m.Nodes[0].Shard, "body", 0)
		spec.Repl = 3
		spec.Sync = 2
		restoreAt(away, spec)
		m.Run(500)
		if moves {
			require.True(t, away.Move("q", "other"))
		} else {
			away.Ack(spec.ID)
		}
		m.InFlight = nil
		m.Fail(2)
		n.Ack(spec.ID)
		n.Apply(func(s *protocol.Shard) { s.HurryAck(m.Now, &spec.ID, &n.Fx) })
		m.Run(100)
		restoreAt(n, spec)
		m.Run(5000)
		m.Connect(2)
		m.Pass(20_000)
		require.Equal(t, 1, m.CountInState(spec.ID, "queued"))
		require.Equal(t, 2, m.CountInState(spec.ID, "active"))
	}
}

func TestAckOfAnImportedJobSurvivesARestart(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	spec := weekOld(m.Nodes[0].Shard, "body", 0)
	spec.Repl = 3
	spec.Sync = 2
	restoreAt(n, spec)
	m.Run(100)
	n.Ack(spec.ID)
	m.RestartAll(m.SaveLogs(), 0, 1, 2)
	m.Pass(10_000)
	require.Zero(t, m.JobCount())
}

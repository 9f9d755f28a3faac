package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// Nobody has noticed the broken link. Each kind of entry and its end still reach all nodes, with a few messages for each.
func TestEntriesPassABrokenLink(t *testing.T) {
	t.Parallel()
	for _, size := range []int{3, 5, 9} {
		for far := 1; far < size; far++ {
			m := storetest.NewMesh(t, size)
			for _, n := range m.Nodes {
				n.S.Table.View().Connected = n.S.Table.View().Available()
			}
			m.CutLinks = map[[2]int]bool{{0, far}: true, {far, 0}: true}
			writer := m.Nodes[0]
			reader := m.Nodes[far]
			write := func(text string, pause model.Pause) {
				writer.Apply(func(s *protocol.Shard) {
					require.True(t, s.SetSchedule(m.Now, "s", text, m.Now, &writer.Fx))
					require.NoError(t, s.SetRulesEntry(m.Now, "r", text, &writer.Fx))
					require.NoError(t, s.PauseFor(m.Now, []byte("tube"), 60*uint32(pause), &writer.Fx))
				})
				m.PauseAt(0, "q", pause)
				m.Pass(100)
				require.Equal(t, []string{text, text}, []string{reader.S.ScheduleOf("s").Text, reader.S.RulesText("r")})
				require.Equal(t, []model.Pause{pause, pause}, []model.Pause{m.Pauses("q")[far], m.Pauses("tube")[far]})
			}
			write("text", model.PauseOut)
			write("", 0)
			require.LessOrEqual(t, m.Sent[wire.KindSchedule], 2*size*(1+protocol.RelayFanout))

			reader.Add(m.Spec("q", "old", 1, 1, 300))
			m.Pass(10)
			m.PurgeAll(0, "q")
			m.Pass(100)
			require.Zero(t, m.JobCount())
			require.LessOrEqual(t, m.Sent[wire.KindPurge], size*(1+protocol.RelayFanout))
			require.Empty(t, m.InFlight)
		}
	}
}

// If the purge ran a second time beside the command, the reply would not count all deleted jobs.
func TestRelayedPurgeReturnsToItsNode(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	p := r.S.BeginPurge(r.Now, []byte("q"), model.ClassDead.Of())
	r.S.PurgeArrivals(r.Now, p)
	r.S.PurgeLater(r.Now, 1, &wire.Purge{Queue: []byte("q"), Classes: uint8(p.Classes), Until: p.ToldAt, Fresh: true}, 0, &r.Fx)
	require.Zero(t, r.S.Sizes().Purges)
}

func TestExpiredEntryIsNotRelayed(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 3)
	n := m.Nodes[0]
	n.Apply(func(s *protocol.Shard) { s.SetSchedule(m.Now-protocol.KeptForAbsent-1, "s", "", m.Now, &n.Fx) })
	direct := m.Sent[wire.KindSchedule]
	m.Pass(100)
	require.Equal(t, direct, m.Sent[wire.KindSchedule])
}

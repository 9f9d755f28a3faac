package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A key that was on its way during a purge does not come back. One that was taken after the purge is kept.
func TestPurgedKeyIsNotReceived(t *testing.T) {
	t.Parallel()
	for _, done := range []bool{true, false} {
		m := storetest.NewMesh(t, 2)
		n := m.Nodes[0]
		queue := []byte("q")
		n.Apply(func(s *protocol.Shard) {
			if done {
				s.NotePurge(queue, model.PurgeKeys, m.Now, &n.Fx)
			} else {
				s.PurgeLater(m.Now, 1, &wire.Purge{Queue: queue, Classes: uint8(model.PurgeKeys), Until: m.Now}, 0, &model.Effects{})
			}
		})
		for added, kept := range map[unit.Millis]bool{m.Now - 1: false, m.Now + 1: true} {
			id := n.NewID("q", false)
			n.Apply(func(s *protocol.Shard) {
				s.ReceiveKey(m.Now, &wire.KeptKey{ID: id, Queue: queue, Key: "k", Added: added, Left: 1000, Copies: 1}, &n.Fx)
			})
			require.Equal(t, kept, n.S.Table.Keys().Of(id) != nil)
		}
	}
}

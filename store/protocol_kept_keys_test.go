package store

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/wire"
)

// A key that was on its way during a purge does not come back. One that was taken after the purge is kept.
func TestPurgedKeyIsNotReceived(t *testing.T) {
	t.Parallel()
	for _, done := range []bool{true, false} {
		m := newMesh(t, 2)
		n, queue := m.nodes[0], []byte("q")
		n.apply(func(s *Shard) {
			if done {
				s.NotePurge(queue, PurgeKeys, m.now, &n.fx)
			} else {
				s.PurgeLater(m.now, 1, &wire.Purge{Queue: queue, Classes: uint8(PurgeKeys), Until: m.now}, 0)
			}
		})
		for added, kept := range map[int64]bool{m.now - 1: false, m.now + 1: true} {
			id := n.newID("q", false)
			n.apply(func(s *Shard) {
				s.ReceiveKey(m.now, &wire.KeptKey{ID: id, Queue: queue, Key: "k", Added: added, Left: 1000, Copies: 1}, &n.fx)
			})
			require.Equal(t, kept, n.s.keys.Of(id) != nil)
		}
	}
}

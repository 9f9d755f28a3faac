//go:build integration

package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// A node that stops with an AOF does not send a long backlog to nodes that hold it anyway.
func TestLongBacklogIsLeftToTheTakeover(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	for range protocol.HandOverMax + 2 {
		m.Nodes[0].Add(m.Spec("q", "b", 2, 1, 300))
	}
	m.Nodes[0].Add(m.Spec("q", "alone", 1, 1, 300))
	m.Pass(10)
	m.Nodes[0].Retire(true)
	require.Equal(t, 1, m.Sent[wire.KindYourJob])
	m.Kill(0)
	m.Pass(2000)
	require.Equal(t, protocol.HandOverMax+3, m.Nodes[1].S.Queues.Counts().Jobs[model.ClassQueued])
}

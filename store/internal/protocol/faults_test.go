package protocol_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
)

// Verify finds each fault in the state of this layer, and its error describes the fault.
func TestVerifyFindsFaultsOfProtocol(t *testing.T) {
	t.Parallel()
	for says, spoil := range protocol.Faults {
		r := storetest.ShardWithEverything(t)
		spoil(r.S, r.Add(r.Spec("q", "queued")))
		require.ErrorContains(t, r.S.Verify(r.Now), says)
	}
}

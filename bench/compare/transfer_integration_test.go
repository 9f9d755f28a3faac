//go:build integration

package compare

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// All jobs arrive. The rates depend on the machine, so they are not checked.
func TestTransferRuns(t *testing.T) {
	t.Parallel()
	r, err := Transfer(t.Context(), TransferOptions{Server: servertest.Binary(t), Dir: t.TempDir(), Policy: memory, Nodes: 1, Jobs: 2500})
	require.NoError(t, err)
	require.Regexp(t, `^ADDJOB .*\nexport .*\nimport .*\n$`, r.String())
}

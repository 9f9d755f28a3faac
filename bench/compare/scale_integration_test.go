//go:build integration

package compare

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// No script gets an error reply. What grows too fast is a matter of speed, so it is not checked.
func TestScaleRuns(t *testing.T) {
	t.Parallel()
	r, err := Scale(t.Context(), ScaleOptions{Server: servertest.Binary(t), Dir: t.TempDir(), Nodes: 1, Size: Size{1, 1, 1, 1, 1, 1}})
	require.NoError(t, err)
	require.Len(t, r, len(probes))
}

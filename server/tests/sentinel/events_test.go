//go:build integration

package sentinel_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestHandshakeOfRueidis(t *testing.T) {
	t.Parallel()
	_, addr := start(t)
	c := servertest.Dial(t, addr)
	require.Contains(t, c.Do("HELLO", "3"), "sentinel")
	for _, option := range []string{"TRACKING ON OPTIN", "NO-TOUCH ON", "NO-EVICT ON"} {
		require.Equal(t, okReply, c.Do(strings.Fields("CLIENT "+option)...))
	}
}

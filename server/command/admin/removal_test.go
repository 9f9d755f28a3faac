package admin

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster"
	"github.com/disqo/disqo/server/session"
)

func TestRemovalPartsRefuseInvalidIDs(t *testing.T) {
	t.Parallel()
	parts := map[string]func(*session.Session, [][]byte){AnnounceRemovalPart: AnnounceRemoval, WithdrawRemovalPart: WithdrawRemoval}
	for name, run := range parts {
		for _, id := range []string{"", strings.Repeat("x", cluster.IDLen), strings.Repeat("a", cluster.IDLen+2)} {
			var s session.Session
			run(&s, [][]byte{[]byte(name), []byte(id)})
			require.Equal(t, "-ERR Invalid node identifier\r\n", string(s.Reply.B), "%s %q", name, id)
		}
	}
}

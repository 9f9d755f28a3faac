package session_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCommandsForOtherKeysIgnoreABusyList(t *testing.T) {
	t.Parallel()
	n := newSteppedNode(t)
	n.do("RPUSH small a")
	n.duringRename(t, func() {
		require.Equal(t, "*1 $5 small", oneLine(n.do("KEYS *all")))
		require.Equal(t, "*2 $1 0 *1 $5 small", oneLine(n.do("SCAN 0 MATCH s*")))
		var replies string
		for command := range strings.SplitSeq("SELECT 1,RPUSH big a,DBSIZE,KEYS *,FLUSHDB,SCAN 0", ",") {
			replies += n.do(command)
		}
		require.Equal(t, "+OK :1 :1 *1 $3 big +OK *2 $1 0 *0", oneLine(replies))
	})
	require.Equal(t, 9, n.queued("moved"))
}

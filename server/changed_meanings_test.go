package server_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestBracketsInTheDirectiveQueue(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t, "--queue", "[ab]* TTL 2", "--queue", `"\[test]*" TTL 2`, "--queue", `*\[xy] TTL 2`)
	script(t, s.Dial(t),
		"QGET api -> *6", "QGET [ab]c -> *6",
		"QGET [test]mail -> *6", "QGET emails -> *-1", "QGET mail[xy] -> *6", "QGET fax -> *-1",
	)
}

func TestWarningOfTenantWhoControlsTheNode(t *testing.T) {
	t.Parallel()
	const warning = "may control the whole node"
	s := servertest.Start(t)
	c := s.Dial(t)
	script(t, c, "ACL SETUSER ann ~a:* +@consume -> +OK")
	require.NotContains(t, s.Log.String(), warning)
	script(t, c, "ACL SETUSER ann +@admin -> +OK", "ACL SETUSER ann on -> +OK")
	require.Equal(t, 1, strings.Count(s.Log.String(), warning))
}

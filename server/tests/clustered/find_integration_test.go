//go:build integration

package clustered

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestLargeBodiesInCluster(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 1)
		var want []string
		for i := range 12 {
			id := s.c[0].Job("mail", strings.Repeat("needl", 150_000)+[]string{"e", "x"}[i%2]+strings.Repeat(".", 1000))
			if i%2 == 0 {
				want = append(want, id)
			}
		}
		require.ElementsMatch(t, want, scanAll(t, s.c[0], "JSCAN COUNT 1 MATCH *needle*"))
		require.ElementsMatch(t, want, scanAll(t, s.c[0], "JSCAN BUSYLOOP MATCH *needle*"))
		c := s.withEmptyNode()
		require.ElementsMatch(t, want, scanAll(t, c, "JSCAN CLUSTER MATCH *needle*"))
		require.Len(t, scanAll(t, c, "JSCAN CLUSTER REPLY full"), 12)

		c.ConfigSet("client-output-buffer-limit", "normal 2mb 0 0")
		require.Len(t, scanAll(t, c, "JSCAN CLUSTER REPLY all"), 12)
		require.Regexp(t, "^-ERR the reply would exceed", c.Do("JSCAN", "CLUSTER", "BUSYLOOP", "REPLY", "all"))
	})
}

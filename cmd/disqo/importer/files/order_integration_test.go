//go:build integration

package files

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestSeparateImportsKeepTheOrderOfAListThatHasTurnedAround(t *testing.T) {
	for _, between := range []time.Duration{0, 40 * day} {
		source := servertest.StartManual(t)
		from := source.Dial(t)
		run(t, from, "RPUSH q a b c d")
		earlier := exported(t, from)
		source.Advance(between)
		run(t, from, "LPOP q 2", "RPUSH q e f g h")
		later := exported(t, from)
		for _, files := range [][]string{{earlier, later}, {later, earlier}} {
			to := servertest.StartManual(t)
			to.Advance(between + time.Hour)
			c := to.Dial(t)
			run(t, c, "LPUSH q new")
			for _, file := range files {
				_, err := restore(t, to.Addr, file)
				require.NoError(t, err)
			}
			require.Equal(t, "[new a b c d e f g h]", elements(t, c))
			require.LessOrEqual(t, replyField(t, c, "oldest-age", "QSTAT", "q", "FULL"), int64((between + day).Seconds()))

			mirrored := exported(t, c)
			to = servertest.StartManual(t)
			to.Advance(between + day)
			c = to.Dial(t)
			run(t, c, "RPUSH q last")
			_, err := restore(t, to.Addr, mirrored)
			require.NoError(t, err)
			require.Equal(t, "[new a b c d e f g h last]", elements(t, c), "it has turned around again")
		}
	}
}

//go:build integration

package aof_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
)

func TestLazyWriteAndSync(t *testing.T) {
	t.Parallel()
	o := options(t)
	o.Policy = aof.EverySec
	l, _, _ := open(t, o)
	for range 3 {
		syncs := l.Sizes().Syncs
		put(t, l, "nobody waits for this")
		require.Eventually(t, func() bool { s := l.Sizes(); return s.Buffered == 0 && s.Syncs > syncs }, maxWait, pollEvery)
	}
}

package sim

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPushNeedsACopyWhileAPeerHasMemory(t *testing.T) {
	t.Parallel()
	s := quietCluster(t)
	for _, p := range s.procs {
		p.askAndWait("ADDJOB q body 0 REPLICATE 1")
		p.maxMemory = 1 << 40
	}
	for _, p := range s.procs {
		require.True(t, s.hasPeerForCopy(s.procs[0], s.now))
		p.maxMemory = 1
	}
	require.False(t, s.hasPeerForCopy(s.procs[0], s.now))
}

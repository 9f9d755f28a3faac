package sim

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// The later of two bodies must win, unless the link between their nodes is cut and the clocks cannot order them.
func TestConcurrentBodies(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name           string
		cut            bool
		clockJump, gap unit.Millis
		want           []string
	}{
		{"within the tolerance", true, second, 2 * wire.ClockTolerance, []string{"a"}},
		{"beyond the tolerance", true, second, 2*wire.ClockTolerance + 1, nil},
		{"clocks that agree", true, 0, 1, nil},
		{"linked nodes", false, second, 1, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := quietCluster(t)
			s.profile.clockJump = c.clockJump
			if c.cut {
				s.net.faultsOfLink(0, 1).begin(cutLink)
			}
			j := &job{
				requests:  []*request{{sentAt: 1, options: []string{"BODY", "a"}}, {sentAt: 1 + c.gap, options: []string{"BODY", "b"}}},
				newBodies: []newBody{{text: "a", at: 1, by: s.procs[0]}},
			}
			require.Equal(t, c.want, s.concurrentBodies(j, &newBody{text: "b", at: s.now, by: s.procs[1]}))
		})
	}
}

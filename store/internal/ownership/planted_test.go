//go:build planted

package ownership

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/planted"
)

// The exploration finds faults that the rules once had. Without them, the long explorations pass within the same bounds.
func TestPlanted(t *testing.T) {
	for _, p := range []struct {
		fault   planted.Bug
		opening opening
		bounds  bounds
		want    error
	}{
		{planted.OutlivedCommand, justDelivered, bounds{fault: noFault, commands: 4, lateTicks: unlimited}, errOwnerless},
		{planted.IgnoredRival, movedAround, bounds{fault: restart, lateTicks: unlimited}, errTwice},
		{planted.LowNumbers, movedQuickly, bounds{fault: restart, commands: 2, onlyHandovers: true}, errOwnerless},
	} {
		t.Run(p.fault.String(), func(t *testing.T) {
			planted.Choose(p.fault)
			defer planted.Choose(planted.None)
			var err error
			for i := 0; err == nil && i < len(chances); i++ {
				_, err = newExploration(p.opening, p.bounds, chances[i]).run()
			}
			t.Log(err)
			require.ErrorIs(t, err, p.want)
		})
	}
}

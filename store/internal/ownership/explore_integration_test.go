//go:build integration

package ownership

import (
	"testing"
)

func TestExploreLong(t *testing.T) {
	exploreAll(t, []bounds{
		{fault: noFault, commands: 4, lateTicks: unlimited},
		{fault: loss, commands: 2, lateTicks: unlimited},
		{fault: restart, lateTicks: unlimited},
		{fault: restart, commands: 1},
		{fault: cut, lateTicks: unlimited},
		{fault: cut, commands: 1},
	}, openings, chances)
}

// Low numbers do harm only if two handovers follow the restart.
func TestExploreHandoversAfterARestart(t *testing.T) {
	exploreAll(t, []bounds{{fault: restart, commands: 2, onlyHandovers: true}}, []opening{movedAround, movedQuickly}, chances)
}

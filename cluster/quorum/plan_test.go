package quorum

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPlan(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ staying, leaving, joining, down, want int }{
		"one of four leaves":             {staying: 0b111, leaving: 0b1000, want: 0b111},
		"one of three leaves":            {staying: 0b11, leaving: 0b100, want: 0b111},
		"two of three leave":             {staying: 0b1, leaving: 0b110, want: 0b1},
		"two leave while two are down":   {staying: 0b111, leaving: 0b11000, down: 0b110, want: everyone},
		"the living one keeps its vote":  {staying: 0b11, leaving: 0b1100, down: 0b100, want: 0b1011},
		"a second node joins":            {staying: 0b1, joining: 0b10, want: 0b11},
		"one joins while one is down":    {staying: 0b111, joining: 0b1000, down: 0b100, want: 0b111},
		"two join while one is down":     {staying: 0b111, joining: 0b11000, down: 0b100, want: everyone},
		"one joins while another leaves": {staying: 0b11, leaving: 0b100, joining: 0b1000, want: 0b1011},
	} {
		plan := Plan{Staying: nodes(c.staying), Leaving: nodes(c.leaving), Joining: nodes(c.joining), Living: nodes(everyone &^ c.down)}
		require.ElementsMatch(t, nodes(c.want), plan.Voters(), name)
	}
}

func TestJoiningNodesTakeTheVotesOfAbsentOnes(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ staying, absent, joining, want int }{
		"nobody joins":           {staying: 0b11, absent: 0b100, want: 0b111},
		"one replaces another":   {staying: 0b11, absent: 0b100, joining: 0b1000, want: 0b1011},
		"two join for one":       {staying: 0b11, absent: 0b100, joining: 0b11000, want: 0b11011},
		"one joins for one of 4": {staying: 0b111, absent: 0b1000, joining: 0b10000, want: 0b10111},
	} {
		plan := Plan{Staying: nodes(c.staying), Absent: nodes(c.absent), Joining: nodes(c.joining), Living: nodes(c.staying | c.joining)}
		require.ElementsMatch(t, nodes(c.want), plan.Voters(), name)
	}
}

func TestNoPlanCostsTheLivingTheirMajority(t *testing.T) {
	t.Parallel()
	for voters := range everyone + 1 {
		for living := range everyone + 1 {
			if !Of(nodes(voters)).IsMajority(nodes(living)) {
				continue
			}
			for changing := range everyone + 1 {
				plan := Plan{Staying: nodes(voters &^ changing), Leaving: nodes(voters & changing), Joining: nodes(changing & living &^ voters), Living: nodes(living)}
				require.True(t, Of(plan.Voters()).IsMajority(plan.Living), "voters %b, living %b, changing %b", voters, living, changing)
			}
		}
	}
}

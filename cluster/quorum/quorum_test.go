package quorum

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/nodeset"
)

const everyone = 1<<5 - 1

// nodes returns a node for each bit.
func nodes(bits int) (ids []nodeset.ID) {
	for i := range 5 {
		if bits>>i&1 != 0 {
			ids = append(ids, nodeset.ID{byte(9 - i)})
		}
	}
	return ids
}

func TestNoStepMakesTwoMajorities(t *testing.T) {
	t.Parallel()
	for from := 1; from <= everyone; from++ {
		for to := 1; to <= everyone; to++ {
			v := Of(nodes(from))
			for next, ok := v, true; ok; next, ok = v.Step(nodes(to), nodes(everyone), 1) {
				for side := range everyone {
					require.False(t, v.IsMajority(nodes(side)) && next.IsMajority(nodes(everyone&^side)))
				}
				require.False(t, v.Replaces(next))
				v = next
			}
			require.ElementsMatch(t, nodes(to), v.Old)
		}
	}
}

func TestStepWaitsUntilAMajorityKnowsTheLastOne(t *testing.T) {
	t.Parallel()
	v := Voters{Version: 2, Old: Of(nodes(0b00111)).New, New: Of(nodes(everyone)).New}
	for informed, want := range map[int]bool{0b11100: false, 0b00011: false, 0b01011: true} {
		_, ok := v.Step(v.New, nodes(informed), 1)
		require.Equal(t, want, ok)
	}
}

func TestNewLeaderOverridesAStepThatNoMajorityKnows(t *testing.T) {
	t.Parallel()
	v, _ := Of(nodes(0b111)).Step(nodes(0b111), nodes(0b111), 9)
	lost, ok := v.Step(nodes(everyone), nodes(0b111), 9)
	require.True(t, ok)
	next, ok := v.Step(nodes(0b111), nodes(0b011), 5) // its clock is behind
	require.True(t, ok)
	require.True(t, next.Replaces(lost))
	require.Equal(t, v.New, next.New)
}

func TestText(t *testing.T) {
	t.Parallel()
	for _, v := range []Voters{{}, {Version: 2, Term: 7, Old: nodes(1), New: Of(nodes(7)).New}} {
		got, err := Parse(v.String())
		require.NoError(t, err)
		require.Equal(t, v, got)
	}
	for _, text := range []string{"1", "1 2 ab cd", "x"} {
		_, err := Parse(text)
		require.Error(t, err, text)
	}
}

func TestFoundersAreThreeAndMostMembers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		founders, members int
		ok                bool
	}{{0b11, 2, false}, {0b11, 3, false}, {0b111, 3, true}, {0b111, 5, true}, {0b111, 6, false}} {
		lifted := Voters{Version: 7}
		next, ok := lifted.Found(nodes(c.founders), c.members, 1)
		require.Equal(t, c.ok, ok, "%b of %d", c.founders, c.members)
		require.True(t, next.Replaces(lifted))
	}
}

func TestRuleIsLiftedOnlyAfterAMajorityHasAgreed(t *testing.T) {
	t.Parallel()
	const term = 1
	two := nodes(0b11)
	voters, _ := Voters{}.Found(nodes(0b111), 3, term)
	for range 2 {
		_, ok := voters.Lift(nodes(0b111), term)
		require.False(t, ok, voters)
		voters, ok = voters.Step(two, two, term)
		require.True(t, ok)
	}
	_, ok := voters.Lift(nodes(0b1), term)
	require.False(t, ok)
	lifted, ok := voters.Lift(two, term)
	require.True(t, ok)
	require.False(t, lifted.Exist())
	require.True(t, lifted.Replaces(voters))

	saved, err := Parse(lifted.String())
	require.NoError(t, err)
	require.Equal(t, lifted, saved)
}

package sim

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Only a broken promise without an exemption is a violation. A job is covered until a check of it is skipped.
func TestChecksAreCounted(t *testing.T) {
	t.Parallel()
	const cut, down excuse = "cut", "down"
	s := newSim(Options{Time: 1})
	a := &job{}
	b := &job{}
	require.False(t, s.violates("x", a, false))
	require.True(t, s.violates("x", a, true, cut.when(false)))
	require.False(t, s.violates("x", b, false))
	require.False(t, s.violates("x", b, true, cut.when(false), down, cut))
	require.False(t, s.violates("x", b, false, down))
	require.True(t, s.violates("y", nil, true))

	sum := Checks{}
	sum.add(s.result.Checks)
	sum.add(s.result.Checks)
	require.Equal(t, ""+
		"check  made  jobs  covered  excuse  skipped  would have failed\n"+
		"x      6     4     50.0 %   down    4        2\n"+
		"y      2     -     -        -       0        0\n", sum.String())
}

// Only a holder that boots with a later clock during a lease shortens it, and only by that much.
func TestLeaseEndFollowsTheClocksOfHolders(t *testing.T) {
	t.Parallel()
	p := &proc{s: &sim{}}
	j := &job{retry: minute, holders: []holder{{p: p}}}
	d := &delivery{sentAt: second}
	p.setClock(2 * second)
	p.s.now = 5 * second
	p.setClock(0)
	require.EqualValues(t, minute+second, j.leaseEnd(d))
	p.setClock(3 * second)
	require.EqualValues(t, minute-2*second, j.leaseEnd(d))
}

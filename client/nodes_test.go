package client

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"
)

func TestNodeIsAskedForOthersEveryTenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l nodes
		var n node
		require.True(t, l.answered(&n))
		l.listed(&n)
		time.Sleep(10*time.Second - time.Millisecond)
		require.False(t, l.answered(&n))
		time.Sleep(time.Millisecond)
		require.True(t, l.answered(&n))
		time.Sleep(time.Minute)
		require.False(t, l.answered(&n), "it is still being asked")
	})
}

// Behind NAT, a node lists itself by another address than the one that it announces.
func TestNodeKeepsItsRankAtItsAnnouncedAddress(t *testing.T) {
	l := nodes{spread: true}
	l.init(&redis.UniversalOptions{Addrs: []string{"announced:7711"}})
	defer func() { require.NoError(t, l.close()) }()
	announced := l.list[0]
	l.answered(announced)
	l.relist("other", []member{{addr: "announced:7711", id: "own"}})
	l.add("local:7711", "own")
	l.relist("own", []member{{addr: "local:7711", id: "own"}})
	require.Nil(t, l.untriedFavorite())
	require.Equal(t, preferred, l.inOrder(nil)[0].place.group)
}

func TestNodeIsProbedWithinFiveSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l nodes
		var n node
		for _, stall := range []time.Duration{0, time.Minute} {
			for range 20 {
				wait, _ := l.lost(&n, stall)
				require.LessOrEqual(t, wait, 5*time.Second)
				time.Sleep(wait)
			}
		}
	})
}

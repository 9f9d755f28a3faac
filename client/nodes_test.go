package client

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNodeIsAskedForOthersEveryTenSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l nodes
		var n node
		require.True(t, l.answered(&n))
		time.Sleep(10*time.Second - time.Millisecond)
		require.False(t, l.answered(&n))
		time.Sleep(time.Millisecond)
		require.True(t, l.answered(&n))
		require.False(t, l.answered(&n))
	})
}

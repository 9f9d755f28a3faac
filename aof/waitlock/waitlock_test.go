package waitlock

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestHoldersTakeTurnsWhileTimePasses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Mutex
		var all sync.WaitGroup
		var order []int
		start := time.Now()
		for i := range 3 {
			all.Go(func() {
				m.Lock()
				defer m.Unlock()
				time.Sleep(time.Second)
				order = append(order, i)
			})
			synctest.Wait()
		}
		require.False(t, m.TryLock())
		all.Wait()
		require.Equal(t, []int{0, 1, 2}, order)
		require.Equal(t, 3*time.Second, time.Since(start))
		require.True(t, m.TryLock())
	})
}

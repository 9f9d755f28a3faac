package cluster

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A member that is shown is also in nodes.conf. So a node that is killed right after others joined knows them when it
// is restarted. Writing takes no virtual time.
func TestSavedWhenShown(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := newSimCluster(t, dir)
		defer s.closeAll()
		first := s.add()
		first.run(first.saveLoop)
		for n := 2; n <= 6; n++ {
			s.add()
			took := s.waitAll(time.Now(), s.nodes[:1], func(c *Cluster) bool { return livingPeers(c) >= n-1 })
			require.Less(t, took.all, time.Minute)
			synctest.Wait()
			text, err := os.ReadFile(first.o.Identity.path)
			require.NoError(t, err)
			require.Equal(t, n, strings.Count(string(text), "\n"), "%s", text)
		}
	})
}

// If nodes.conf could not be written, it is written later.
func TestSaveIsTriedAgain(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		s := newSimCluster(t, dir)
		defer s.closeAll()
		first := s.add()
		path := first.o.Identity.path
		require.NoError(t, os.Mkdir(path, 0o755)) // a rename cannot replace a directory
		first.run(first.saveLoop)
		s.add()
		took := s.waitAll(time.Now(), s.nodes[:1], func(*Cluster) bool { return s.log.count("saving the known nodes failed") > 0 })
		require.Less(t, took.all, time.Minute)
		require.NoError(t, os.Remove(path))
		time.Sleep(2 * saveRetryPause)
		synctest.Wait()
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, 2, strings.Count(string(text), "connected\n"), "%s", text)
	})
}

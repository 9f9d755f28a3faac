//go:build integration

package clustered

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// All nodes are lost, and some of their backups are restored on nodes with new ids. Nothing waits for its RETRY.
func TestBackupsOnNewNodes(t *testing.T) {
	t.Parallel()
	for name, restored := range map[string][]int{"all": {0, 1, 2}, "only copies": {1, 2}, "a single node": {1}} {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			s := cluster(t, 3, cloneDirectives...)
			require.Equal(t, "+OK\r\n", s.c[0].Do("QSET", "ordered", "ORDERED"))
			ids := map[string]string{}
			for queue, delay := range map[string]string{"plain": "0", "ordered": "0", "delayed": "5"} {
				ids[queue] = s.c[0].Job(queue, "b", "REPLICATE", "3", "RETRY", "3600", "DELAY", delay)
			}
			require.Equal(t, ":1\r\n", s.c[0].Do("RPUSH", "list", "e"))
			var list []*servertest.Server
			for _, i := range restored {
				s.eventually("all copies", func() bool { return s.c[i].InfoNumber("registered_jobs") == 4 })
				require.NotRegexp(t, "^-", s.c[i].Do("BACKUP", "backup"))
				dir := t.TempDir()
				require.NoError(t, os.CopyFS(filepath.Join(dir, "appendonlydir"), os.DirFS(filepath.Join(s.nodes[i].Dir, "backup"))))
				list = append(list, startIn(t, dir))
			}
			s = connect(t, list)
			for _, c := range s.c[1:] {
				c.Meet(s.c[0])
			}
			servertest.Whole(t, s.c...)
			for queue, id := range ids {
				require.Equal(t, id, s.c[0].GetOne(queue).ID)
				require.Equal(t, ":1\r\n", s.c[0].Do("ACKJOB", id))
				s.eventually("the acknowledgement reaches all copies", func() bool { return s.copies(id) == 0 })
			}
			require.Equal(t, []any{"list", "e"}, servertest.Decode(t, s.c[0].Do("BLPOP", "list", "20")))
			require.Equal(t, ":0\r\n", s.c[0].Do("LLEN", "list"))
		})
	}
}

package processes

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A worker moves an element to a list of its own, and the node is killed. The others have the element in one of the
// lists.
func TestMoveIsAtomicInACluster(t *testing.T) {
	t.Parallel()
	s := cluster(t, 3)
	const n = 50
	for i := range n {
		s.c[0].Do("LPUSH", "q", fmt.Sprint("element ", i))
	}
	s.eventually("all nodes have copies", func() bool {
		return s.c[1].InfoNumber("registered_jobs") == n && s.c[2].InfoNumber("registered_jobs") == n
	})
	var moves strings.Builder
	for range n {
		moves.WriteString("RPOPLPUSH q working\r\n")
	}
	s.c[0].Send(moves.String())
	require.Equal(t, "$9\r\nelement 0\r\n", s.c[0].Raw())
	s.nodes[0].Kill(t)
	for _, c := range s.c[1:] {
		s.eventually("each element is in one list", func() bool {
			found := map[string]int{}
			for line := range strings.SplitSeq(c.Do("JSCAN", "BUSYLOOP", "STATE", "active", "STATE", "queued", "REPLY", "ALL"), "\r\n") {
				if strings.HasPrefix(line, "element ") {
					found[line]++
				}
			}
			twice := 0
			for _, k := range found {
				if k > 1 {
					twice++
				}
			}
			return len(found) == n && twice == 0
		})
	}
}

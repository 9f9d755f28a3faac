//go:build integration

package sim

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The node that returns neither deletes the imported jobs nor repeats them, and in the end no node has anything left.
func TestImportWhileAHolderIsAway(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{3, 5} {
		for _, away := range []string{"killed follower", "killed leader", "frozen follower", "frozen leader"} {
			for _, deleted := range []string{"jobs QPURGE q BCAST", "jobs ACKJOB", "list QPURGE q BCAST", "list DEL q"} {
				for _, meanwhile := range []string{"idle", "drained", "restarted"} {
					t.Run(fmt.Sprintf("%d,%s,%s,%s", nodes, away, deleted, meanwhile), func(t *testing.T) {
						fault, role, _ := strings.Cut(away, " ")
						kind, deletion, _ := strings.Cut(deleted, " ")
						u := &undo{side: newSide(Options{Seed: 1}, rand.New(rand.NewPCG(1, 1)), nodes), t: t}
						defer u.endCoroutines()
						u.recoverPanics(func() { u.run(role, fault, deletion, meanwhile, kind == "list") })
						require.Nil(t, u.failure)
					})
				}
			}
		}
	}
}

// The node that returns remembers the EXPIRE of the deleted list. That time passes before or after its return.
func TestImportOutlivesAnOldExpiry(t *testing.T) {
	t.Parallel()
	for _, list := range []bool{true, false} {
		for _, away := range []string{"killed follower", "killed leader", "frozen leader"} {
			for _, seconds := range []int64{40, 100} {
				for _, then := range []string{"idle", "restarted", "alone"} {
					t.Run(fmt.Sprintf("list=%t,%s,%d,%s", list, away, seconds, then), func(t *testing.T) {
						fault, role, _ := strings.Cut(away, " ")
						u := &undo{side: newSide(Options{Seed: 1}, rand.New(rand.NewPCG(1, 1)), 3), t: t}
						defer u.endCoroutines()
						u.recoverPanics(func() { u.outliveExpiry(role, fault, then, seconds, list) })
						require.Nil(t, u.failure)
					})
				}
			}
		}
	}
}

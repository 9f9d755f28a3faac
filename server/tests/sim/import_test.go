//go:build integration

package sim

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/unit"
)

const undoneJobs = 12

// undo is a cluster whose queue q is deleted and imported while a node is away.
type undo struct {
	*side
	t          *testing.T
	away, here *proc
	ids        []string
}

func (u *undo) do(p *proc, words ...string) string {
	c := p.connect()
	defer c.hangUp()
	c.sendWords(words...)
	for deadline := u.now + minute; len(c.replies) == 0; u.advance(u.now + 5) {
		require.Less(u.t, u.now, deadline, words)
	}
	require.False(u.t, isError(c.replies[0]), c.replies[0])
	return c.replies[0]
}

// fill adds the jobs at the node that will be away, and returns their export.
func (u *undo) fill(list bool) (lines string) {
	for i := range undoneJobs {
		if list {
			u.do(u.away, "RPUSH", "q", fmt.Sprint(i))
		} else {
			u.ids = append(u.ids, u.do(u.away, "ADDJOB", "q", fmt.Sprint(i), "0", "RETRY", "30"))
		}
	}
	u.advance(u.now + second)
	for cursor := "0"; ; {
		page := strings.SplitN(strings.Trim(u.do(u.here, "EXPORT", "JOBS", cursor), "[]"), " ", 3)
		cursor = page[0]
		lines += page[2]
		if cursor == "0" {
			return lines
		}
	}
}

func (u *undo) deleteAndImport(deletion, lines string) {
	words := strings.Fields(deletion)
	if deletion == "ACKJOB" {
		words = append(words, u.ids...)
	}
	u.do(u.here, words...)
	u.advance(u.now + 2*second)
	for try := 0; !strings.Contains(u.do(u.here, "IMPORT", "RECORDS", lines), strings.Repeat("p", undoneJobs)); try++ {
		require.Less(u.t, try, 6)
		u.advance(u.now + 100)
	}
}

// drain finishes the jobs at a node, and expects each of them once.
func (u *undo) drain(p *proc, list bool) {
	var want, got []string
	for i := range undoneJobs {
		want = append(want, fmt.Sprint(i))
		if list {
			require.Equal(u.t, want[i], u.do(p, "LPOP", "q"))
			continue
		}
		job := wordsIn(u.do(p, "GETJOB", "TIMEOUT", "2000", "FROM", "q"))
		require.Len(u.t, job, 3, got)
		got = append(got, job[2])
		u.do(p, "ACKJOB", job[1])
	}
	if !list {
		require.ElementsMatch(u.t, want, got)
	}
}

// start starts the nodes, and chooses one with a role to be away.
func (u *undo) start(role string) {
	u.profile.logs = defaultLogs
	u.startNodes()
	u.advance(firstRound)
	u.away = u.checkOneLeader(u.procs, 0)
	followers := without(u.procs, u.away)
	u.here = followers[len(followers)-1]
	if role == "follower" {
		u.away = followers[0]
	}
	require.True(u.t, u.away.logged)
}

// leave takes that node away for a minute, and returns when it will be back.
func (u *undo) leave(fault string) (back unit.Millis) {
	back = u.now + minute
	if fault == "killed" {
		u.faults.kill(u.away, minute)
	} else {
		u.faults.freeze(u.away, minute)
	}
	u.advance(u.now + 8*second)
	return back
}

func (u *undo) run(role, fault, deletion, meanwhile string, list bool) {
	u.start(role)
	lines := u.fill(list)
	back := u.leave(fault)
	u.deleteAndImport(deletion, lines)
	u.advance(u.now + 2*second)
	switch meanwhile {
	case "drained":
		u.drain(u.here, list)
	case "restarted":
		for _, p := range without(u.procs, u.away) {
			u.faults.kill(p, second)
		}
	}
	require.Less(u.t, u.now, back)
	u.advance(back + 10*second)
	if meanwhile != "drained" {
		u.drain(u.away, list)
	}
	u.advance(u.now + 10*second)
	for _, p := range u.procs {
		require.Empty(u.t, idsIn(u.do(p, "JSCAN", "0", "BUSYLOOP")), "node %d", p.num)
	}
}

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

// outliveExpiry imports a list that had an EXPIRE of some seconds when the node left.
func (u *undo) outliveExpiry(role, fault, then string, seconds int64, list bool) {
	u.start(role)
	lines := u.fill(list)
	require.Equal(u.t, "1", u.do(u.here, "EXPIRE", "q", fmt.Sprint(seconds)))
	u.advance(u.now + second)
	back := u.leave(fault)
	u.deleteAndImport("DEL q", lines)
	u.advance(u.now + 2*second)
	if then != "idle" {
		downtime := unit.Millis(second)
		if then == "alone" { // the returning node leads before the others are back
			downtime = back + 20*second - u.now
		}
		for _, p := range without(u.procs, u.away) {
			u.faults.kill(p, downtime)
		}
	}
	u.advance(back + minute)
	require.Equal(u.t, fmt.Sprint(undoneJobs), u.do(u.here, "LLEN", "q"))
	require.Equal(u.t, "-1", u.do(u.here, "TTL", "q"))
	if list {
		u.do(u.here, "IMPORT", "RECORDS", `{"type":"list","queue":"q","ttl_ms":3600000}`+"\n")
		require.Equal(u.t, "1", u.do(u.here, "PERSIST", "q"), "the saved EXPIRE can still be imported")
	}
	u.drain(u.away, list)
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

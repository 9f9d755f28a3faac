package sim

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// A reply that arrives late does not say where its job is now.
func TestDeliveryFromBeforeAMove(t *testing.T) {
	t.Parallel()
	j := &job{id: jobid.ID{2}, queue: "new", movedAt: 20}
	j.noteReceived(&delivery{id: jobid.ID{1}, queue: "old", sentAt: 10})
	require.Equal(t, "new", j.queue)
	j.noteReceived(&delivery{id: jobid.ID{1}, queue: "old", sentAt: 30})
	require.Equal(t, "old", j.queue)
}

// A node that has missed a move can give only the old id a new body.
func TestNackBehindAMove(t *testing.T) {
	t.Parallel()
	s := newSim(Options{Seed: 1, Time: time.Millisecond})
	old := jobid.ID{1}
	moved := jobid.ID{2}
	j := &job{movedAt: 1, movedTo: moved, number: 1}
	o := observer{clients: &s.clients}
	o.beginRevision(j, old, wire.Command{Body: []byte("a")})
	o.beginRevision(j, moved, wire.Command{Body: []byte("b")})
	require.True(t, j.newBodies[0].behind)
	require.False(t, j.newBodies[1].behind)
}

// A crashed holder counts for a move only if it had the new id.
func TestCrashedCopiesOfAMove(t *testing.T) {
	t.Parallel()
	crashed := &proc{since: 30}
	j := &job{movedAt: 20, holders: []holder{{p: crashed, copyAt: 25}, {p: &proc{since: 30}, copyAt: 10}, {p: &proc{since: 15}, copyAt: 25}}}
	require.Equal(t, 1, j.crashedCopies(nil))
	require.Zero(t, j.crashedCopies(crashed))
	j.holders[0].dropped = true
	require.Zero(t, j.crashedCopies(nil), "the crash has not taken that copy")
}

// Another leader may move a job whose ADDJOB still waits for copies. If that ADDJOB fails, its copies may go.
func TestCopyDroppedBeforeTheProducersReply(t *testing.T) {
	t.Parallel()
	s := newSim(Options{Seed: 1, Time: time.Millisecond})
	refused := &job{number: 1}
	added := &job{number: 2}
	s.recoverPanics(func() {
		s.clients.failIfAdded("move keeps copies", refused, "dropped")
		s.clients.failIfAdded("move keeps copies", added, "dropped")
		s.clients.checkAdded(&proc{}, refused, "-NOREPL")
	})
	require.Nil(t, s.failure)
	s.recoverPanics(func() { s.clients.noteAnswered(added) })
	require.Equal(t, &Failure{Kind: "move keeps copies", Text: "dropped", Job: added.number}, s.failure)
}

// QPURGE STATE finds a job under its new id, even if a client has last seen the old one.
func TestStateAfterAMoveWithinTheQueue(t *testing.T) {
	t.Parallel()
	s := newSide(Options{Seed: 1}, rand.New(rand.NewPCG(1, 1)), 1)
	s.startNodes()
	defer s.endCoroutines()
	p := s.procs[0]
	j := &job{id: jobid.ID{1}, formerIDs: p.addJobs("ADDJOB q j 0 DELAY 100"), answered: true, holders: []holder{{p: p}}}
	require.True(t, s.mayHaveState(j, purgedState{states: []model.State{model.Delayed}}, s.now))
	require.False(t, s.mayHaveState(j, purgedState{states: []model.State{model.Queued}}, s.now))
}

// A job may be delivered under two ids only while the node that moved it is separated.
func TestSeparatedFromMove(t *testing.T) {
	t.Parallel()
	s := &sim{}
	mover := &proc{}
	holds := &proc{num: 1}
	former := &delivery{id: jobid.ID{1}, by: holds, sentAt: 3 * second}
	latest := &delivery{id: jobid.ID{2}, by: holds, sentAt: 3 * second}
	j := &job{movedTo: latest.id, holders: []holder{{p: mover, movedAt: second}, {p: holds}}}
	mover.faults.note(frozen, 2*second)
	require.Empty(t, s.separatedFromMove(j, former, latest), "the fault is repaired")
	mover.faults.begin(frozen)
	require.NotEmpty(t, s.separatedFromMove(j, former, latest))
	require.Empty(t, s.separatedFromMove(j, former, former), "one id")
	j.agreedAt = 2 * second
	require.Empty(t, s.separatedFromMove(j, former, latest), "all holders have heard of the move")
}

// The leader moves an element, and is killed before any holder hears of it. When it returns, it tells the new leader long before it has
// its vote and can offer the element. That must stay in one of the lists meanwhile.
func TestLateMoveKeepsTheElementInAList(t *testing.T) {
	t.Parallel()
	s := newSide(Options{Seed: 1}, rand.New(rand.NewPCG(1, 1)), 3)
	defer s.endCoroutines()
	s.rule = quorum.FromThree
	s.profile.logs = syncedLogs
	s.startNodes()
	s.advance(firstRound)
	old := s.checkOneLeader(s.procs, 0)
	others := without(s.procs, old)
	old.askAndWait("RPUSH from element", "RPUSH to other")
	s.advance(s.now + newsTime)
	heal := s.net.separate([]*proc{old}, others)
	old.begin("LMOVE from to LEFT LEFT")
	s.advance(s.now + newsTime)
	s.faults.kill(old, never)
	heal()
	leader := s.checkOneLeader(others, old.killTime())
	s.faults.restart(old)
	length := func(list string) int { return leader.node.Shards.QueueLen([]byte(list)) }
	require.False(t, s.waitUntil(recoveryTime, func() bool { return length("from")+length("to") != 2 }))
	require.Equal(t, 2, length("to"))
}

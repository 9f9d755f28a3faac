package protocol_test

import (
	"errors"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

var errWaits = errors.New("the producer has no answer")

// burst has the calls with REPLACE for one key at one node. The body of each is its index.
type burst struct {
	*storetest.Node
	ids []jobid.ID
}

// newBurst returns a burst at the first of three nodes.
func newBurst(t *testing.T) *burst { return &burst{Node: storetest.NewMesh(t, 3).Nodes[0]} }

// call adds a job with three copies, and waits for sync of them.
func (b *burst) call(sync int, options ...func(*model.Spec)) {
	sp := b.Mesh.Spec("q", strconv.Itoa(len(b.ids)), 3, sync, 300)
	sp.Unique = []byte("key")
	sp.Displaces = true
	for _, option := range options {
		option(sp)
	}
	b.AddUnique(sp)
	b.ids = append(b.ids, sp.ID)
}

func (b *burst) calls(syncs ...int) {
	for _, sync := range syncs {
		b.call(sync)
	}
}

func (b *burst) giveUp(call int) {
	b.Apply(func(s *protocol.Shard) {
		_, _, ok := s.GiveUp(b.Mesh.Now, &b.ids[call], &b.Fx)
		require.True(b.T, ok)
	})
}

func (b *burst) requireOutcomes(want ...error) {
	b.T.Helper()
	got := make([]error, len(b.ids))
	for i, id := range b.ids {
		var answered bool
		if got[i], answered = b.Added[id]; !answered {
			got[i] = errWaits
		}
	}
	require.Equal(b.T, want, got)
}

// requireAdding checks that the job of a call waits for its copies.
func (b *burst) requireAdding(call int) {
	b.T.Helper()
	require.Equal(b.T, "wait-repl", b.Mesh.States(b.ids[call])[b.Num])
}

// requireSurvivor lets all turns end, and checks that only the job of one call is left.
func (b *burst) requireSurvivor(call int) {
	b.T.Helper()
	b.Mesh.Pass(1000)
	require.Equal(b.T, []string{strconv.Itoa(call)}, b.Fetch("q", 10))
	require.NoError(b.T, b.S.Verify(0))
}

const roundTrip = 2 // milliseconds

func TestBurstAddsOnlyItsLastJob(t *testing.T) {
	t.Parallel()
	b := newBurst(t)
	b.call(2)
	b.Mesh.Pass(100)
	for range 200 {
		b.call(2)
	}
	b.Mesh.Pass(3*roundTrip - 1)
	require.Len(t, b.Added, 1, "an id comes before the old job is displaced")
	b.Mesh.Pass(1)
	b.requireOutcomes(make([]error, 201)...)
	require.Equal(t, 2*2, b.Mesh.Sent[wire.KindReplJob])
	b.requireSurvivor(200)
}

func TestSharerWaitsForItsOwnSync(t *testing.T) {
	t.Parallel()
	b := newBurst(t)
	b.Mesh.AOFDelay = map[[2]int]unit.Millis{{2, 0}: 500}
	b.calls(2, 1, 2, 3, 1, 3, 2)
	b.Mesh.Pass(400)
	b.requireOutcomes(nil, nil, nil, errWaits, errWaits, errWaits, errWaits)
	b.requireAdding(5)
	b.Mesh.Pass(2000)
	b.requireOutcomes(make([]error, 7)...)
	b.requireSurvivor(6)
}

func TestFailureReachesTheSharersThatNeedAsMuch(t *testing.T) {
	t.Parallel()
	b := newBurst(t)
	b.Mesh.RefuseCopies(true, 2)
	b.calls(3, 2, 3, 2, 3)
	b.requireSurvivor(3)
	b.requireOutcomes(model.ErrRefused, nil, model.ErrRefused, nil, model.ErrRefused)
}

// A later command of its client has removed a job, so the sharer must not fail with another one.
func TestSharerThatMustStayGetsItsOwnTurn(t *testing.T) {
	t.Parallel()
	b := newBurst(t)
	b.Mesh.RefuseCopies(true, 2)
	b.calls(3, 3)
	b.Mesh.Pass(roundTrip)
	b.S.KeepWaiting(&b.ids[0])
	b.requireSurvivor(0)
}

func TestLoweredSyncConfirmsNoSharerThatHasNamedMore(t *testing.T) {
	t.Parallel()
	byDefault := func(sp *model.Spec) { sp.DefaultSync = true }
	b := newBurst(t)
	b.call(2, byDefault)
	b.calls(2, 1)
	b.call(2, byDefault)
	b.Mesh.Pass(roundTrip)
	b.requireAdding(3)
	b.Mesh.Fail(1, 2)
	b.requireSurvivor(3)
	b.requireOutcomes(nil, model.ErrTooFewNodes, nil, nil)
}

func TestProducerGivesUpAlone(t *testing.T) {
	t.Parallel()
	for _, after := range []unit.Millis{0, roundTrip} {
		for quitter, survivor := range []int{2, 2, 1} {
			b := newBurst(t)
			b.calls(2, 2, 2)
			b.Mesh.Pass(after)
			b.giveUp(quitter)
			b.requireSurvivor(survivor)
			want := make([]error, 3)
			want[quitter] = errWaits
			b.requireOutcomes(want...)
		}
	}
}

func TestImpatientNewcomersSpoilOnlyOneTurn(t *testing.T) {
	t.Parallel()
	b := newBurst(t)
	b.calls(2, 2, 2)
	b.Mesh.Pass(roundTrip)
	b.requireAdding(2)
	b.giveUp(2)
	b.call(2)
	b.Mesh.Pass(roundTrip)
	b.requireAdding(1)
	b.requireSurvivor(3)
}

func TestEachCallOfABurstHasItsOwnMaxLen(t *testing.T) {
	t.Parallel()
	b := newBurst(t)
	b.call(2)
	b.Mesh.Pass(100)
	for _, maxLen := range []int{1, 0, 1, 5, 1} {
		b.call(2, func(sp *model.Spec) { sp.MaxLen = maxLen })
	}
	b.requireSurvivor(4)
	b.requireOutcomes(nil, model.ErrMaxLen, nil, model.ErrMaxLen, nil, model.ErrMaxLen)
}

func TestCallWithoutReplaceKeepsItsPlaceInABurst(t *testing.T) {
	t.Parallel()
	b := newBurst(t)
	b.calls(2, 2)
	b.call(2, func(sp *model.Spec) { sp.Displaces = false })
	b.calls(2, 2)
	b.requireSurvivor(4)
	b.requireOutcomes(nil, nil, &model.Taken{ID: b.ids[1]}, nil, nil)
}

func TestFlushAnswersAllSharers(t *testing.T) {
	t.Parallel()
	b := newBurst(t)
	b.calls(2, 2, 2)
	b.Mesh.Pass(roundTrip)
	b.Apply(func(s *protocol.Shard) { s.Flush(b.Mesh.Now, 0, 0xffff, &b.Fx) })
	b.requireOutcomes(model.ErrRemoved, model.ErrRemoved, model.ErrRemoved)
}

// Nine distant nodes get calls without a pause. No call waits much longer than one turn of each node.
func TestNodesTakeTurnsForABusyKey(t *testing.T) {
	t.Parallel()
	const size, oneWay, step = 9, 10, 50
	const patience = 2 * size * 4 * 2 * oneWay / step // steps for two turns of each node, at four round trips each
	m := storetest.NewMesh(t, size)
	m.ExtraDelay = map[[2]int]unit.Millis{}
	var bursts []*burst
	for i, n := range m.Nodes {
		bursts = append(bursts, &burst{Node: n})
		for peer := range size {
			m.ExtraDelay[[2]int{i, peer}] = oneWay - 1
		}
	}
	for i := range 3 * patience {
		for _, b := range bursts {
			b.call(2)
			require.GreaterOrEqual(t, len(b.Added), i-patience, "node %d", b.Num)
		}
		m.Pass(step)
	}
}

package protocol_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/storetest"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/named"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/wire"
)

// A link change, a step of the catch-up and a step of a rewrite each handle a bounded part of the settings, schedules
// and tokens. Together the steps handle all, also if the link keeps changing.
func TestLargeTablesGoInSteps(t *testing.T) {
	t.Parallel()
	const count = 3 * protocol.LocationStep
	l := storetest.NewLoggedShard(t, 1)
	for i := range count {
		l.S.SetSchedule(l.Now, fmt.Sprint(i), "text", l.Now, &l.Fx)
		l.S.NotePurge(fmt.Append(nil, i), model.Purgeable, l.Now, &l.Fx)
		sp := l.Spec("q", "b")
		sp.Repl = 3
		require.NoError(t, storetest.ErrorOf(l.S.Add(l.Now, sp, &l.Fx)))
	}
	require.NoError(t, storetest.ErrorOf(l.S.Fetch(l.Now, []byte("q"), model.FetchOptions{Token: true}, count, &l.Fx, func(*model.Job) bool { return true })))
	l.SaveRecords()
	sent := map[wire.Kind]int{}
	for range 2*count/named.StepSize - 1 {
		l.Fx.Outbox.Reset()
		l.S.Relink(l.Now, nodeset.Of(1))
		require.True(t, l.S.CatchUp(l.Now, &l.Fx))
		require.LessOrEqual(t, len(l.Fx.Outbox.Mail), 2*named.StepSize+protocol.LocationStep)
		for _, mail := range l.Fx.Outbox.Mail {
			sent[mail.Kind]++
		}
	}
	require.Equal(t, count, sent[wire.KindSchedule])
	require.Equal(t, count, sent[wire.KindPurge])
	require.GreaterOrEqual(t, sent[wire.KindLeased], count)

	l.Rotate()
	for at := (model.Rewrite{Below: l.Newest()}); !at.Done(); {
		l.S.Queues.Rewrite(&at, 100, 1<<30, &l.Fx)
		require.LessOrEqual(t, l.SaveRecords(), 2*named.StepSize+200)
	}
	l.Reclaim()
	require.Len(t, l.Segments, 1)
}

// The limits of settings and schedules refuse clients. What other nodes and the AOF say is kept.
func TestLimitsDropNothingThatWasAnswered(t *testing.T) {
	t.Parallel()
	r := storetest.NewShard(t)
	for i := range protocol.MaxSchedules {
		r.S.Table.PutEntry(&settings.Schedule{Name: fmt.Sprint(i)})
	}
	for i := range protocol.MaxQueueEntries {
		r.S.Table.PutEntry(&settings.Queue{Name: fmt.Sprint(i)})
	}
	require.False(t, r.S.SetSchedule(r.Now, "own", "text", r.Now, &r.Fx))
	require.ErrorIs(t, r.S.SetPause(r.Now, []byte("own"), model.PauseIn, true, &r.Fx), model.ErrTooManySettings)
	require.Zero(t, r.S.Queues.PauseState([]byte("own")))

	require.NoError(t, r.S.Receive(r.Now, 1, wire.Wrap(&wire.Schedule{Name: []byte("told"), Text: "text", At: r.Now}), &r.Fx))
	require.NoError(t, r.S.Receive(r.Now, 1, wire.Wrap(&wire.Pause{Queue: []byte("told"), State: uint8(model.PauseIn), At: r.Now}), &r.Fx))
	r.S.Table.ReplayEntry(&settings.Schedule{Name: "logged", Text: "text", At: r.Now}, 0)
	r.S.Table.ReplayEntry(&settings.Queue{Name: "logged", Pause: uint8(model.PauseIn), PausedAt: r.Now}, 0)
	for _, name := range []string{"told", "logged"} {
		require.Equal(t, "text", r.S.ScheduleOf(name).Text)
		require.Equal(t, model.PauseIn, model.Pause(r.S.Table.Settings().QueueOf(name).Pause))
	}
}

// A PAUSE bcast that is refused changes no node.
func TestRefusedPauseIsNotBroadcast(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	a.S.Table.Limits().Queues = noQuota{}
	a.Apply(func(s *protocol.Shard) {
		require.ErrorIs(t, s.SetPause(m.Now, []byte("q"), model.PauseIn, true, &a.Fx), model.ErrTooManyQueues)
	})
	m.Pass(5)
	require.Equal(t, []model.Pause{0, 0}, m.Pauses("q"))
}

// A peer that is suspected when its link begins still hears the settings.
func TestSuspectedPeerHearsSettings(t *testing.T) {
	t.Parallel()
	m := storetest.NewMesh(t, 2)
	a := m.Nodes[0]
	m.Fail(1)
	m.PauseAt(0, "q", model.PauseIn)
	m.Pass(5)
	m.Nodes[1].Alive = true
	a.Apply(func(s *protocol.Shard) {
		s.Relink(m.Now, nodeset.Of(1))
		s.CatchUp(m.Now, &a.Fx)
	})
	m.Pass(5)
	require.Equal(t, []model.Pause{model.PauseIn, model.PauseIn}, m.Pauses("q"))
}

// A node that is short of memory forgets ended settings and deleted schedules, but not while a member is away.
func TestShortMemoryForgetsWhatAllHaveHeard(t *testing.T) {
	t.Parallel()
	l := storetest.NewLoggedShard(t, 1)
	l.S.NotePurge([]byte("purged"), model.Purgeable, l.Now, &l.Fx)
	l.S.SetSchedule(l.Now, "deleted", strings.Repeat("x", 1000), l.Now, &l.Fx)
	l.S.SetSchedule(l.Now, "deleted", "", l.Now, &l.Fx)
	used := l.S.Table.Used()
	require.Less(t, used, int64(500))
	sweep := func() int64 {
		for range 3 {
			l.Now += protocol.ArrivalTime
			l.S.Sweep(l.Now, 300_000, 10, &l.Fx)
		}
		l.Check()
		return l.S.Table.Used()
	}
	require.Equal(t, used, sweep())
	l.S.Table.SetPressure(model.MemoryShort)
	l.S.SetView(&model.View{Known: nodeset.Of(1, 2), Reachable: nodeset.Of(1), Ready: nodeset.Of(1)})
	require.Equal(t, used, sweep())
	l.S.SetView(storetest.Peers)
	require.Zero(t, sweep())
	require.Empty(t, l.LiveBytes())
}

// A node whose AOF has no space for a schedule asks its sender to repeat it.
func TestRefusedScheduleIsAskedForAgain(t *testing.T) {
	t.Parallel()
	l := storetest.NewLoggedShard(t, 1)
	l.S.Refuse(l.Now, 2, &wire.Schedule{Name: []byte("name"), Text: "text", At: l.Now}, &l.Fx)
	l.S.AskAgain(nodeset.Set{}, &l.Fx)
	require.Zero(t, l.SaveRecords())
	require.Len(t, l.Fx.Outbox.Mail, 1)
	mail := l.Fx.Outbox.Mail[0]
	m, err := wire.Decode(mail.Kind, l.Fx.Outbox.Buf, l.S.Table.Limits().Nodes)
	require.NoError(t, err)
	require.Equal(t, []any{nodeset.Of(2), &wire.Resend{}}, []any{mail.To, m.Message})
	require.True(t, l.S.Missed().Empty())
}

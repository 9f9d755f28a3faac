package store

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/named"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/wire"
)

// A link change, a step of the catch-up and a step of a rewrite each handle a bounded part of the settings, schedules
// and tokens. Together the steps handle all, also if the link keeps changing.
func TestLargeTablesGoInSteps(t *testing.T) {
	t.Parallel()
	const count = 3 * locationStep
	l := newLoggedShard(t, 1)
	for i := range count {
		l.s.SetSchedule(l.now, fmt.Sprint(i), "text", l.now, &l.fx)
		l.s.NotePurge(fmt.Append(nil, i), Purgeable, l.now, &l.fx)
		sp := l.spec("q", "b")
		sp.Repl = 3
		require.NoError(t, errorOf(l.s.Add(l.now, sp, &l.fx)))
	}
	require.NoError(t, errorOf(l.s.Fetch(l.now, []byte("q"), Taking{Token: true}, count, &l.fx, func(*Job) bool { return true })))
	l.saveRecords()
	sent := map[wire.Kind]int{}
	for steps := 0; steps < 2*count/named.StepSize-1; steps++ {
		l.fx.Outbox.Reset()
		l.s.Relink(l.now, nodeset.Of(1))
		require.True(t, l.s.CatchUp(l.now, &l.fx))
		require.LessOrEqual(t, len(l.fx.Outbox.Mail), 2*named.StepSize+locationStep)
		for _, mail := range l.fx.Outbox.Mail {
			sent[mail.Kind]++
		}
	}
	require.Equal(t, count, sent[wire.KindSchedule])
	require.Equal(t, count, sent[wire.KindPurge])
	require.GreaterOrEqual(t, sent[wire.KindLeased], count)

	l.rotate()
	for pos := int64(0); pos >= 0; {
		pos, _ = l.s.Rewrite(pos, 100, l.newest(), 1<<30, &l.fx)
		require.LessOrEqual(t, l.saveRecords(), 2*named.StepSize+200)
	}
	l.reclaim()
	require.Len(t, l.segments, 1)
}

// The limits of settings and schedules refuse clients. What other nodes and the AOF say is kept.
func TestLimitsDropNothingThatWasAnswered(t *testing.T) {
	t.Parallel()
	r := newTestShard(t)
	for i := range maxSchedules {
		r.s.putEntry(&settings.Schedule{Name: fmt.Sprint(i)})
	}
	for i := range maxQueueEntries {
		r.s.putEntry(&settings.Queue{Name: fmt.Sprint(i)})
	}
	require.False(t, r.s.SetSchedule(r.now, "own", "text", r.now, &r.fx))
	require.ErrorIs(t, r.s.SetPause(r.now, []byte("own"), PauseIn, true, &r.fx), ErrTooManySettings)
	require.Zero(t, r.s.PauseState([]byte("own")))

	require.NoError(t, r.s.Receive(r.now, 1, wire.Wrap(&wire.Schedule{Name: []byte("told"), Text: "text", At: r.now}), &r.fx))
	require.NoError(t, r.s.Receive(r.now, 1, wire.Wrap(&wire.Pause{Queue: []byte("told"), State: uint8(PauseIn), At: r.now}), &r.fx))
	r.s.replayEntry(&settings.Schedule{Name: "logged", Text: "text", At: r.now}, 0)
	r.s.replayEntry(&settings.Queue{Name: "logged", Pause: uint8(PauseIn), PausedAt: r.now}, 0)
	for _, name := range []string{"told", "logged"} {
		require.Equal(t, "text", r.s.ScheduleOf(name).Text)
		require.Equal(t, PauseIn, Pause(r.s.settings.QueueOf(name).Pause))
	}
}

// A PAUSE bcast that is refused changes no node.
func TestRefusedPauseIsNotBroadcast(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a := m.nodes[0]
	a.s.limits.Queues = noQuota{}
	a.apply(func(s *Shard) {
		require.ErrorIs(t, s.SetPause(m.now, []byte("q"), PauseIn, true, &a.fx), ErrTooManyQueues)
	})
	m.pass(5)
	require.Equal(t, []Pause{0, 0}, m.pauses("q"))
}

// A peer that is suspected when its link begins still hears the settings.
func TestSuspectedPeerHearsSettings(t *testing.T) {
	t.Parallel()
	m := newMesh(t, 2)
	a := m.nodes[0]
	m.fail(1)
	m.pauseAt(0, "q", PauseIn)
	m.pass(5)
	m.nodes[1].alive = true
	a.apply(func(s *Shard) {
		s.Relink(m.now, nodeset.Of(1))
		s.CatchUp(m.now, &a.fx)
	})
	m.pass(5)
	require.Equal(t, []Pause{PauseIn, PauseIn}, m.pauses("q"))
}

// A node that is short of memory forgets ended settings and deleted schedules, but not while a member is away.
func TestShortMemoryForgetsWhatAllHaveHeard(t *testing.T) {
	t.Parallel()
	l := newLoggedShard(t, 1)
	l.s.NotePurge([]byte("purged"), Purgeable, l.now, &l.fx)
	l.s.SetSchedule(l.now, "deleted", strings.Repeat("x", 1000), l.now, &l.fx)
	l.s.SetSchedule(l.now, "deleted", "", l.now, &l.fx)
	used := l.s.Used()
	require.Less(t, used, int64(500))
	sweep := func() int64 {
		for range 3 {
			l.now += arrivalTime
			l.s.Sweep(l.now, 300_000, 10, &l.fx)
		}
		l.check()
		return l.s.Used()
	}
	require.Equal(t, used, sweep())
	l.s.SetPressure(MemoryShort)
	l.s.SetView(&View{Known: nodeset.Of(1, 2), Reachable: nodeset.Of(1), Linked: nodeset.Of(1)})
	require.Equal(t, used, sweep())
	l.s.SetView(peers)
	require.Zero(t, sweep())
	require.Empty(t, l.liveBytes())
}

// A node whose AOF has no space for a schedule asks its sender to repeat it.
func TestRefusedScheduleIsAskedForAgain(t *testing.T) {
	t.Parallel()
	l := newLoggedShard(t, 1)
	l.s.Refuse(l.now, 2, &wire.Schedule{Name: []byte("name"), Text: "text", At: l.now}, &l.fx)
	l.s.AskAgain(nodeset.Set{}, &l.fx)
	require.Zero(t, l.saveRecords())
	require.Len(t, l.fx.Outbox.Mail, 1)
	mail := l.fx.Outbox.Mail[0]
	m, err := wire.Decode(mail.Kind, l.fx.Outbox.Buf, l.s.limits.Nodes)
	require.NoError(t, err)
	require.Equal(t, []any{nodeset.Of(2), &wire.Resend{}}, []any{mail.To, m.Message})
	require.True(t, l.s.Missed().Empty())
}

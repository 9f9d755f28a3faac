package tasktests

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client/task"
)

func TestOldWorkerUsesUpNoTry(t *testing.T) {
	for body, reason := range map[string]string{
		`{"task":"new","args":{"n":1}}`:    `task "new" is not registered with this worker`,
		`{"task":"work","args":{"n":"1"}}`: `cannot read the arguments of task "work": json: cannot unmarshal string`,
		`{"task":"work","args":[1]}`:       `cannot read the arguments of task "work": json: cannot unmarshal array`,
		`{"args":{}}`:                      `the body is not a task: it has no field "task"`,
		`to ann`:                           `the body is not a task: invalid character`,
		`{"task":"disqo.batch","args":{}}`: `cannot read the batch: it has no final task`,
	} {
		t.Run(reason, func(t *testing.T) {
			s := newShop(t)
			ran := s.record(work)
			id := s.do("ADDJOB", "default", body, 0, "MAXTRIES", 1).(string)
			for range 3 {
				require.ErrorContains(t, s.run(), reason)
			}
			shown := s.show(id)
			require.Contains(t, shown["reason"], reason)
			require.Subset(t, shown, map[string]any{"tries": int64(0), "body": body})
			require.NotEqual(t, "dead", shown["state"])
			require.Empty(t, *ran)
		})
	}
}

func TestNewWorkerRunsWhatTheOldOneGaveBack(t *testing.T) {
	s := newShop(t)
	s.record(work)
	fresh := task.New[item]("fresh")
	s.enqueue(fresh, 7)
	for range 3 { // longer than the TTL
		s.broker.Advance(20 * time.Hour)
		require.ErrorContains(t, s.run(), "not registered")
	}
	s.App = s.newApp()
	ran := s.record(fresh)
	require.NoError(t, s.run())
	require.Equal(t, []item{{N: 7}}, *ran)
}

func TestShortTTLIsADeadline(t *testing.T) {
	s := newShop(t)
	s.record(work)
	h := s.enqueue(task.New[item]("fresh"), 7, task.TTL(time.Hour))
	require.ErrorContains(t, s.run(), "not registered")
	require.LessOrEqual(t, s.show(h.ID)["ttl"], int64(3600))
}

func TestUnknownTaskBacksOffAndDiesAfterAnHour(t *testing.T) {
	s := newShop(t)
	s.record(work)
	h := s.enqueue(task.New[item]("fresh"), 7, task.MaxTries(1), task.Delay(2*time.Hour))
	due := s.broker.Now().Add(2 * time.Hour)
	require.InDelta(t, 22, s.runThroughFailures(), 8) // after 0, 1, 2, 4 ... 256 seconds, and then every 300
	require.InDelta(t, 63, s.broker.Now().Sub(due).Minutes(), 4)
	require.Subset(t, s.show(h.ID), map[string]any{"state": "dead", "reason": `task "fresh" is not registered with this worker`})
}

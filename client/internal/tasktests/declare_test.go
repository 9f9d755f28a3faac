package tasktests

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client/task"
)

var nightly = task.New[item]("nightly", task.Queue("reports"))

// release returns a version of an application that declares these schedules.
func (s *shop) release(name string, schedules ...string) *task.App {
	app := s.newApp()
	app.Name = name
	for _, schedule := range schedules {
		nightly.Periodic(app, schedule, "0 5 * * * Europe/Amsterdam", item{N: 1})
	}
	return app
}

func (s *shop) apply(app *task.App) (removed []string) {
	s.t.Helper()
	removed, err := app.Apply(s.t.Context())
	require.NoError(s.t, err)
	return removed
}

func (s *shop) scheduleNames() (names []string) {
	for _, row := range s.do("SCHEDULES").([]any) {
		names = append(names, row.([]any)[1].(string))
	}
	return names
}

func TestApplyRemovesOnlyItsOwnSchedules(t *testing.T) {
	s := newShop(t)
	s.do("SCHEDULE", "plain", "@daily", "q", "no JSON", 0)
	require.NoError(t, nightly.Schedule(t.Context(), s.App, "manual", "@daily", item{}))
	s.apply(s.release("billing", "invoices"))
	first := s.release("shop", "c", "b", "a")
	require.Equal(t, []string{"invoices", "manual", "plain"}, s.scheduleNames(), "declaring sends nothing")
	require.Empty(t, s.apply(first))
	before := s.do("SCHEDULES")
	require.Empty(t, s.apply(first))
	require.Equal(t, before, s.do("SCHEDULES"))

	require.Equal(t, []string{"a", "c"}, s.apply(s.release("shop", "b")))
	require.Equal(t, []string{"b", "invoices", "manual", "plain"}, s.scheduleNames())

	ran := s.record(nightly)
	id := s.do("RUNSCHEDULE", "b").(string)
	require.Equal(t, `{"task":"nightly","args":{"n":1},"declared_by":"shop"}`, s.show(id)["body"])
	require.NoError(t, s.run())
	require.Equal(t, []item{{N: 1}}, *ran)
}

func TestApplyReadsAllPages(t *testing.T) {
	s := newShop(t)
	var names []string
	for i := range 1001 {
		names = append(names, fmt.Sprintf("%04d", i))
	}
	s.apply(s.release("shop", names...))
	require.Equal(t, names, s.apply(s.release("shop")))
}

func TestApplyRefusesNamesOfOthers(t *testing.T) {
	s := newShop(t)
	s.apply(s.release("billing", "invoices"))
	s.do("SCHEDULE", "plain", "@daily", "q", "no JSON", 0)
	before := s.do("SCHEDULES")
	for name, want := range map[string]string{"invoices": `belongs to the application "billing"`, "plain": "adds another job"} {
		app := s.release("shop", "new", name)
		app.Queue("q", task.QueueSettings{Fair: true})
		_, err := app.Apply(t.Context())
		require.ErrorContains(t, err, want)
	}
	require.Equal(t, before, s.do("SCHEDULES"))
	require.Empty(t, s.do("QGET"))

	require.NoError(t, nightly.Schedule(t.Context(), s.App, "manual", "@daily", item{}))
	s.apply(s.release("shop", "manual"))
	require.Equal(t, []string{"manual"}, s.apply(s.release("shop")), "it has taken over a schedule of the same task")
}

func TestWrongDeclarationsRemoveNothing(t *testing.T) {
	s := newShop(t)
	s.apply(s.release("shop", "old"))
	queue := func(settings task.QueueSettings) func(*task.App) {
		return func(app *task.App) { app.Queue("other", settings) }
	}
	for want, declare := range map[string]func(*task.App){
		"set the field Name": func(app *task.App) { app.Name = "" },
		"two periodic tasks": func(app *task.App) {
			nightly.Periodic(app, "a", "@daily", item{})
			nightly.Periodic(app, "a", "@daily", item{})
		},
		"declared twice":           func(app *task.App) { app.Queue("q", task.QueueSettings{}) },
		"leave out At":             func(app *task.App) { nightly.Periodic(app, "a", "@daily", item{}, task.At(time.Now())) },
		"must be a struct":         func(app *task.App) { task.New[int]("number").Periodic(app, "a", "@daily", 1) },
		"is no time zone":          func(app *task.App) { nightly.Periodic(app, "a", "@daily Asia/Tokio", item{}) },
		"whole seconds":            queue(task.QueueSettings{Rate: task.Rate{Jobs: 1, Per: time.Millisecond}}),
		"negative":                 queue(task.QueueSettings{Keep: -time.Hour}),
		`settings of "other": ERR`: queue(task.QueueSettings{Rate: task.Rate{Jobs: 5}}),
	} {
		app := s.release("shop")
		app.Queue("q", task.QueueSettings{})
		declare(app)
		_, err := app.Apply(t.Context())
		require.ErrorContains(t, err, want)
		require.Equal(t, []string{"old"}, s.scheduleNames())
	}
}

func TestDeclaredSettings(t *testing.T) {
	s := newShop(t)
	s.do("QSET", "removed", "FAIR")
	s.do("QSET", "foreign", "FAIR")
	app := s.release("shop")
	app.Queue("removed", task.QueueSettings{})
	app.Queue("ordered", task.QueueSettings{Ordered: true})
	app.Queue("mail:*", task.QueueSettings{
		TTL: time.Hour, Retry: time.Minute, Keep: 1500 * time.Millisecond, MaxTries: 3, BackoffFirst: time.Second, BackoffLongest: 4 * time.Second,
		MaxCrashes: 5, OnExpire: "dead", MaxJobs: 7, GroupMaxJobs: 6, MaxBytes: 8000, Rate: task.Rate{Jobs: 50, Per: time.Second},
		GroupRate: task.Rate{Jobs: 9, Per: time.Minute}, Burst: 10, Active: 12, GroupActive: 11, BreakerFailures: 13, BreakerPause: time.Minute, Fair: true,
	})
	s.apply(app)
	declared := s.do("QGET")
	require.Len(t, declared, 3)
	s.do("QSET", "ordered", "ORDERED")
	s.do("QSET", "mail:*", "TTL", 3600, "RETRY", 60, "KEEP", 2, "MAXTRIES", 3, "BACKOFF", 1, 4, "MAXCRASHES", 5, "ONEXPIRE", "dead", "MAXJOBS", 7,
		"GROUPMAXJOBS", 6, "MAXBYTES", 8000, "RATE", 50, 1, "GROUPRATE", 9, 60, "BURST", 10, "ACTIVE", 12, "GROUPACTIVE", 11, "BREAKER", 13, 60, "FAIR")
	require.Equal(t, s.do("QGET"), declared)
}

func TestScheduleGetsTheDeclaredTTL(t *testing.T) {
	s := newShop(t)
	s.enqueue(nightly, 1, task.Delay(time.Minute)) // the client now knows the old TTL
	s.Name = "shop"
	s.Queue("reports", task.QueueSettings{TTL: 1000 * time.Second})
	nightly.Periodic(s.App, "a", "@daily", item{}, task.Delay(time.Minute))
	s.apply(s.App)
	require.Contains(t, fmt.Sprint(s.do("SCHEDULES")), "TTL 1060")
}

func TestCatchUpOfSchedules(t *testing.T) {
	s := newShop(t)
	for _, test := range []struct {
		options       []task.Option
		always, never bool
	}{
		{nil, false, false},
		{[]task.Option{task.CatchUp()}, true, false},
		{[]task.Option{task.NoCatchUp()}, false, true},
		{[]task.Option{task.CatchUp(), task.NoCatchUp()}, false, true},
	} {
		app := s.newApp()
		app.Name = "shop"
		nightly.Periodic(app, "declared", "@daily", item{}, test.options...)
		s.apply(app)
		require.NoError(t, nightly.Schedule(t.Context(), app, "manual", "@daily", item{}, test.options...))
		for _, name := range []string{"declared", "manual"} {
			shown := fmt.Sprint(s.do("SCHEDULES", "NAME", name))
			require.Equal(t, test.always, strings.Contains(shown, " catch-up 1"), shown)
			require.Equal(t, test.never, strings.Contains(shown, " no-catch-up 1"), shown)
		}
	}
}

func TestCatchUpIsOnlyForSchedules(t *testing.T) {
	s := newShop(t)
	for _, option := range []task.Option{task.CatchUp(), task.NoCatchUp()} {
		_, err := nightly.Enqueue(t.Context(), s.App, item{}, option)
		require.ErrorContains(t, err, "are for a schedule")
		_, err = s.Batch(t.Context(), nil, nightly.Call(item{}), option)
		require.ErrorContains(t, err, "a batch takes only")
	}
}

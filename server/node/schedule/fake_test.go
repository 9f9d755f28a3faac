package schedule

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// fakeNode implements Node and Table, with virtual time. It keeps the jobs that were added, and no others.
type fakeNode struct {
	*Scheduler
	t      *testing.T
	now    unit.Millis
	ahead  int64 // of the system's clock
	rank   int
	peers  int
	ending bool
	cutOff bool // it reaches no majority

	table   map[string]settings.Schedule
	logErr  error       // Update and AbandonJob return it
	addErr  error       // AddJob returns it
	waits   bool        // new jobs wait for their key and their copies
	addTime unit.Millis // milliseconds that AddJob takes
	jobs    []fakeJob
	waiting map[jobid.ID]*model.Spec
	failed  []string // the names that OnError got
}

type fakeJob struct {
	*model.Spec
	at unit.Millis // by the system's clock
}

// newNode returns a node whose clocks show a time of day in a time zone.
func newNode(t *testing.T, now, zone string) *fakeNode {
	at, err := time.LoadLocation(zone)
	require.NoError(t, err)
	start, err := time.ParseInLocation("2006-01-02 15:04", now, at)
	require.NoError(t, err)
	n := &fakeNode{t: t, now: unit.Millis(start.UnixMilli()), table: map[string]settings.Schedule{}, waiting: map[jobid.ID]*model.Spec{}}
	n.start(false)
	return n
}

func newMayNode(t *testing.T) *fakeNode { return newNode(t, "2026-05-01 00:00", "UTC") }

// start starts a scheduler with the stored schedules.
func (n *fakeNode) start(clustered bool) {
	n.Scheduler = New(n, Options{
		Job:       func(add [][]byte) (*model.Spec, error) { return &model.Spec{Queue: add[0], Body: add[1]}, nil },
		OnError:   func(name string, _ error) { n.failed = append(n.failed, name) },
		Clustered: clustered,
	})
	for name := range n.table {
		n.Changed(name)
	}
	n.Loaded()
}

// pass lets time pass, and runs what is due.
func (n *fakeNode) pass(d time.Duration) {
	end := n.now + unit.Millis(d.Milliseconds())
	for max(n.now, n.Due()) <= end {
		n.now = max(n.now, n.Due())
		n.Run(n.now)
	}
	n.now = max(n.now, end)
}

func (n *fakeNode) declare(name, when, queue, body string) {
	require.NoError(n.t, n.Set(n, &Schedule{Name: name, When: when, Add: [][]byte{[]byte(queue), []byte(body)}}, nil))
}

// declareCatchUp declares the schedule "s".
func (n *fakeNode) declareCatchUp(when string, catchUp CatchUp) {
	require.NoError(n.t, n.Set(n, &Schedule{Name: "s", When: when, CatchUp: catchUp, Add: [][]byte{[]byte("q"), []byte("b")}}, nil))
}

// restartAfter starts the scheduler again after a downtime.
func (n *fakeNode) restartAfter(down time.Duration) {
	n.now += unit.Millis(down.Milliseconds())
	n.start(n.peers > 0)
}

// receive stores a schedule that another node has sent.
func (n *fakeNode) receive(sc settings.Schedule) {
	n.table[sc.Name] = sc
	n.Changed(sc.Name)
}

func (n *fakeNode) listed() []*Schedule {
	list, _, err := n.List("", 1<<30, func(string) bool { return true })
	require.NoError(n.t, err)
	return slices.Collect(list)
}

// runTimes returns when the jobs were added.
func (n *fakeNode) runTimes(zone, layout string) (times []string) {
	at, err := time.LoadLocation(zone)
	require.NoError(n.t, err)
	for _, j := range n.jobs {
		times = append(times, time.UnixMilli(int64(j.at)).In(at).Format(layout))
	}
	return times
}

// confirm ends the wait of all jobs.
func (n *fakeNode) confirm(err error) {
	for id, spec := range n.waiting {
		delete(n.waiting, id)
		spec.Adder.Added(err)
	}
}

func (n *fakeNode) Now() unit.Millis                     { return n.now }
func (n *fakeNode) SystemTime() unit.Millis              { return n.now + unit.Millis(n.ahead) }
func (n *fakeNode) WakeAt(due unit.Millis)               { require.Equal(n.t, n.Due(), due) }
func (n *fakeNode) Rank(_, _ string, _ Order) int        { return n.rank }
func (n *fakeNode) Size() int                            { return 1 + n.peers }
func (n *fakeNode) ReachesMajority() bool                { return !n.cutOff }
func (n *fakeNode) CauseOf(error) wire.SkipCause         { return wire.SkipPause }
func (n *fakeNode) Suspended() bool                      { return n.ending }
func (n *fakeNode) Stored(name string) settings.Schedule { return n.ScheduleOf(name) }

func (n *fakeNode) Update(name string, _ int, _ bool, change func(Table, unit.Millis, *model.Effects)) error {
	if n.logErr == nil {
		before := n.table[name]
		change(n, n.now, nil)
		if n.table[name] != before {
			n.Changed(name)
		}
	}
	return n.logErr
}

func (n *fakeNode) AddJob(spec *model.Spec) (id jobid.ID, waits bool, err error) {
	if n.addErr != nil {
		return id, false, n.addErr
	}
	n.jobs = append(n.jobs, fakeJob{spec, n.SystemTime()})
	n.now += n.addTime
	spec.ID = jobid.New(0, [2]uint64{uint64(len(n.jobs)), uint64(len(n.jobs))}, [4]byte{1}, 60, false)
	if n.waits {
		n.waiting[spec.ID] = spec
	}
	return spec.ID, n.waits, nil
}

func (n *fakeNode) AbandonJob(id jobid.ID) (ok bool, err error) {
	return n.logErr == nil && n.CancelClaim(id), n.logErr
}

func (n *fakeNode) CancelClaim(id jobid.ID) bool {
	_, ok := n.waiting[id]
	delete(n.waiting, id)
	return ok
}

func (n *fakeNode) ScheduleOf(name string) settings.Schedule {
	sc := n.table[name]
	sc.Name = name
	return sc
}

func (n *fakeNode) SetSchedule(now unit.Millis, name, text string, wall unit.Millis, _ *model.Effects) bool {
	n.table[name] = settings.Schedule{Name: name, Text: text, At: now, Ran: wall}
	return true
}

func (n *fakeNode) AmendSchedule(sc settings.Schedule, _ *model.Effects) { n.table[sc.Name] = sc }

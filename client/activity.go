package client

import (
	"cmp"
	"runtime"
	"slices"
	"sync"
	"time"
	"weak"
)

// activity is what a Worker does and has done, in all its runs.
type activity struct {
	mu         sync.Mutex
	handlers   int                     // 0: it does not run
	executions map[*execution]struct{} // those that have not ended, and are not abandoned
	claims     map[string]*execution   // by the job's ID; an abandoned one stays until its handler returns
	tallies    map[labels]*tally
}

// activities has the activity of each Worker, under a weak pointer to it. A field would not do: applications copy a Worker, also
// while it runs, and each copy is a worker of its own.
var activities sync.Map

func activityOf(w *Worker) *activity {
	key := weak.Make(w)
	fresh := &activity{executions: map[*execution]struct{}{}, claims: map[string]*execution{}, tallies: map[labels]*tally{}}
	a, known := activities.LoadOrStore(key, fresh)
	if !known {
		runtime.AddCleanup(w, func(key weak.Pointer[Worker]) { activities.Delete(key) }, key)
	}
	return a.(*activity)
}

func (a *activity) addHandlers(n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.handlers += n
}

// view is what the handlers do at one moment.
type view struct {
	handlers int
	busy     []busyHandler // the oldest first
}

type busyHandler struct {
	id    string
	name  string // of its task, or else of its queue
	began time.Time
	stuck bool
}

// look returns a view of one run, or of all if only is nil.
func (a *activity) look(only *run) (v view) {
	a.mu.Lock()
	v.handlers = a.handlers
	for e := range a.executions {
		selected := only == nil || e.handler.run == only
		if selected && e.phase != waiting {
			v.busy = append(v.busy, busyHandler{e.id, cmp.Or(e.job.loggedTask(), e.queue), e.began, e.phase == stuck})
		}
	}
	a.mu.Unlock()
	if only != nil {
		v.handlers = only.handlers
	}
	slices.SortFunc(v.busy, func(a, b busyHandler) int { return a.began.Compare(b.began) })
	return v
}

func (v view) stuck() []busyHandler {
	return slices.DeleteFunc(slices.Clone(v.busy), func(b busyHandler) bool { return !b.stuck })
}

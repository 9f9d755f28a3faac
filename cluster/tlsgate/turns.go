package tlsgate

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// burstMax is how far the turns may be ahead of their share of the time. So a handshake does not wait unless others have just run.
	burstMax = 10 * time.Millisecond
	// chargeMax is the most that one turn counts. If it took longer, the process stood still, and a long pause would add to that fault.
	chargeMax = 100 * time.Millisecond
	// oldestEvery says which share of the first turns goes to the client that has waited longest: one in so many.
	oldestEvery = 4
	// leftCheckEvery is how often a waiting handshake checks whether its client has left. Until then, that client counts for maxclients.
	leftCheckEvery = 250 * time.Millisecond
)

// turns shares processor time among handshakes. Half of the processors may work on them. If there is only one, it may do so for
// half of the time. Safe for concurrent use.
type turns struct {
	procs func() int // the number of processors, which can change

	mu        sync.Mutex
	fresh     line        // handshakes that wait for their first turn
	begun     line        // handshakes that wait for a later one
	newcomers line        // listeners that wait until no handshake does
	started   int         // first turns so far
	running   int         // turns that have not ended
	paidUntil time.Time   // when the turns that have ended are within their share of the time
	pause     *time.Timer // calls grant after a pause; nil before the first one
}

// line has a channel for each waiting handshake, the oldest first. Closing the channel grants the turn.
type line []chan struct{}

func (l *line) remove(i int) chan struct{} {
	granted := (*l)[i]
	*l = slices.Delete(*l, i, i+1)
	return granted
}

// takeFirst waits for the first turn of a handshake. It returns ErrLeft if hasLeft reports true before that turn begins.
// Without an error, the caller must call end.
func (t *turns) takeFirst(ctx context.Context, hasLeft func() bool) error {
	granted := t.join(&t.fresh)
	check := time.NewTicker(leftCheckEvery)
	defer check.Stop()
	for {
		select {
		case <-ctx.Done():
			t.quit(&t.fresh, granted)
			return ctx.Err()
		case <-granted:
			if !hasLeft() {
				return nil
			}
		case <-check.C:
			if !hasLeft() {
				continue
			}
		}
		t.quit(&t.fresh, granted)
		return ErrLeft
	}
}

// takeNext waits for a later turn. It does not ask whether the client has left, because a client may send a command with the end of
// its handshake, and close the connection. Without an error, the caller must call end.
func (t *turns) takeNext(ctx context.Context) error {
	granted := t.join(&t.begun)
	select {
	case <-granted:
		return nil
	case <-ctx.Done():
		t.quit(&t.begun, granted)
		return ctx.Err()
	}
}

// awaitIdle waits until a turn could begin that no handshake wants.
func (t *turns) awaitIdle(ctx context.Context) error {
	granted := t.join(&t.newcomers)
	defer t.quit(&t.newcomers, granted)
	select {
	case <-granted:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// end ends a turn that began at a given time.
func (t *turns) end(began time.Time) {
	took := min(time.Since(began), chargeMax)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.paidUntil.Before(began) {
		t.paidUntil = began
	}
	t.paidUntil = t.paidUntil.Add(2 * took / time.Duration(t.procs()))
	t.running--
	t.grant()
}

func (t *turns) join(l *line) (granted chan struct{}) {
	granted = make(chan struct{})
	t.mu.Lock()
	defer t.mu.Unlock()
	*l = append(*l, granted)
	t.grant()
	return granted
}

// quit undoes join. If the turn was granted meanwhile, it goes to the next handshake.
func (t *turns) quit(l *line, granted chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if i := slices.Index(*l, granted); i >= 0 {
		l.remove(i)
		return
	}
	t.running--
	t.grant()
}

// The functions below run under turns.mu.

// grant starts as many turns as are allowed now.
func (t *turns) grant() {
	for len(t.begun)+len(t.fresh)+len(t.newcomers) > 0 && 2*t.running < t.procs() {
		if early := time.Until(t.paidUntil.Add(-burstMax)); early > 0 {
			t.grantAfter(early)
			return
		}
		t.running++
		close(t.next())
	}
}

func (t *turns) grantAfter(d time.Duration) {
	if t.pause != nil {
		t.pause.Reset(d)
		return
	}
	t.pause = time.AfterFunc(d, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.grant()
	})
}

// next removes the one whose turn it is. Handshakes that have begun come first, so that the work on them is not lost.
func (t *turns) next() (granted chan struct{}) {
	switch {
	case len(t.begun) > 0:
		return t.begun.remove(0)
	case len(t.fresh) == 0:
		return t.newcomers.remove(0)
	}
	t.started++
	granted, t.fresh = cutNext(t.fresh, t.started)
	return granted
}

// cutNext removes the nth client that is served from a line, which has the oldest first. The newest is next: if more clients arrive than can
// be served, a queue would let each of them wait until it gives up. Some turns go to the oldest, so that a patient client gets in as well.
func cutNext[S ~[]E, E any](line S, n int) (next E, rest S) {
	at := len(line) - 1
	if n%oldestEvery == 0 {
		at = 0
	}
	next = line[at]
	return next, slices.Delete(line, at, at+1)
}

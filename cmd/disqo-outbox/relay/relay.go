// Package relay turns the committed rows of an outbox into jobs. Start with relay.go, and then read sweep.go, send.go and search.go.
//
// A row is deleted only after its job is confirmed, and its ADDJOB has a key that is derived from the row. So a relay may be killed at any
// point: the next one repeats the command, and the broker adds no second job while the key is reserved. The lease only keeps the order
// of rows, and saves work.
package relay

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/cmd/disqo-outbox/table"
)

const (
	idlePause  = 50 * time.Millisecond
	errorPause = time.Second
	stopTime   = 5 * time.Second // for the rows that are under way
)

// Relay serves one outbox.
type Relay struct {
	Table   *table.Table
	Broker  *client.Client
	Log     *slog.Logger
	KeyTime time.Duration // for which the broker reserves the key of a row

	lease lease
	sent  atomic.Int64

	nodeFault, leaseFault, rowsFault outcome

	// Only Run's own goroutine uses these.
	held       map[scope]time.Time // what has been refused, and when it is tried again
	searches   map[string]*search  // by queue
	nextDetour time.Time           // see tryOtherNodes
	confirmed  []table.Row         // those that are not yet deleted
}

// DatabaseFault returns why this relay cannot work with the database, or nil.
func (r *Relay) DatabaseFault() error { return cmp.Or(r.rowsFault.get(nil), r.leaseFault.get(nil)) }

// NodeFault returns why this relay reaches no node, or nil.
func (r *Relay) NodeFault() error { return r.nodeFault.get(errors.New("none has answered yet")) }

// Active reports whether this relay has the lease. Otherwise it stands by.
func (r *Relay) Active() bool { return time.Now().Before(r.lease.end()) }

// Sent returns how many rows have become jobs through this relay.
func (r *Relay) Sent() int64 { return r.sent.Load() }

// Run works until ctx ends, through all outages of the database and the cluster.
func (r *Relay) Run(ctx context.Context) {
	working, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var keeper sync.WaitGroup
	keeper.Go(func() { r.keepLease(working) })
	keeper.Go(func() {
		<-ctx.Done()
		pause(working, stopTime)
		cancel()
	})
	defer keeper.Wait()
	defer cancel()

	r.held = map[scope]time.Time{}
	r.searches = map[string]*search{}
	failure := "" // the last one in the log
	for ctx.Err() == nil {
		before := r.Sent()
		err := r.deleteConfirmed(working)
		if err == nil && r.Active() {
			err = r.sweep(working, ctx.Done())
		}
		r.rowsFault.set(err)
		if err != nil && len(r.confirmed) == 0 { // another relay would send those again
			r.lease.hinder()
		}
		if err != nil && gist(err) != failure {
			r.Log.Error("the database fails; trying again", "error", err)
			failure = gist(err)
		} else if err == nil && failure != "" && r.Active() {
			r.Log.Info("the database works again")
			failure = ""
		}
		if err != nil {
			pause(ctx, errorPause)
		} else if r.Sent() == before {
			pause(ctx, idlePause)
		}
	}
}

// deleteConfirmed must succeed before more rows are read. So an outage of the database causes no duplicates, however long it lasts.
func (r *Relay) deleteConfirmed(ctx context.Context) error {
	if len(r.confirmed) == 0 {
		return nil
	}
	if err := r.Table.Delete(ctx, r.confirmed); err != nil {
		return err
	}
	r.confirmed = r.confirmed[:0]
	return nil
}

// pause waits, and returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

package relay

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/cmd/disqo-outbox/table"
)

const (
	leaseTime   = 15 * time.Second        // longer than an ADDJOB waits for a frozen node
	renewPause  = time.Second             // or a little less, so that the same relay is not always the first to ask
	hinderTime  = 10 * time.Second        // for which a failure counts; shorter than the lease, so that a single one does not end it
	yieldTime   = 1500 * time.Millisecond // for which a lapsed lease is left to the other relays
	releaseTime = 2 * time.Second
)

// lease is this relay's right to send rows.
//
// A relay that cannot use the lease stops renewing it. A release would be sooner, but an ADDJOB may still be under way.
type lease struct {
	until    atomic.Pointer[time.Time] // by this machine's monotonic clock; nil: it has never had the lease
	hindered atomic.Pointer[time.Time] // when something last failed that might work for another relay
	sent     int64                     // rows, at the last renewal
}

func (l *lease) hinder() { l.hindered.Store(new(time.Now())) }

// yields reports whether another relay should have a try, because this one has only failed since the last renewal.
func (l *lease) yields(sent int64) bool {
	hindered := l.hindered.Load()
	return hindered != nil && time.Since(*hindered) < hinderTime && sent == l.sent && time.Since(l.end()) < yieldTime
}

func (l *lease) end() time.Time {
	if until := l.until.Load(); until != nil {
		return *until
	}
	return time.Time{}
}

// keepLease takes the lease when it is free, and renews it until ctx ends.
func (r *Relay) keepLease(ctx context.Context) {
	host, _ := os.Hostname() // it is only for people who read the table
	holder := fmt.Sprintf("%s:%d:%s", host, os.Getpid(), rand.Text())
	last := ""
	for again := true; again; again = pause(ctx, renewPause-mathrand.N(renewPause/4)) {
		state, err := r.renew(ctx, holder)
		switch {
		case state+gist(err) == last || ctx.Err() != nil:
		case err != nil:
			r.Log.Error(state, "error", err)
		default:
			r.Log.Info(state)
		}
		last = state + gist(err)
	}
	releasing, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTime)
	defer cancel()
	_ = r.Table.Release(releasing, holder) // otherwise the lease expires
}

// renew returns the relay's state, for the log.
func (r *Relay) renew(ctx context.Context, holder string) (state string, err error) {
	_, err = r.Broker.Do(ctx, "PING")
	r.nodeFault.set(err)
	if err != nil {
		r.leaseFault.set(nil)
		return "this relay reaches no node, so it leaves the lease to others", err
	}
	err = r.Table.CheckVisible(ctx)
	blind := errors.Is(err, table.ErrHidden)
	if blind {
		r.lease.hinder()
	}
	yields := r.lease.yields(r.Sent())
	if !yields && (err == nil || blind) {
		err = cmp.Or(r.claim(ctx, holder), err)
	}
	r.leaseFault.set(err)
	switch {
	case errors.Is(err, table.ErrHidden):
		return "this relay may not see all rows", err
	case err != nil:
		return "cannot renew or take the lease; trying again", err
	case r.Active():
		return "this relay is active", nil
	case yields:
		return "this relay gets no row through, so it offers the lease to others", nil
	}
	return "this relay stands by, because another one has the lease", nil
}

func (r *Relay) claim(ctx context.Context, holder string) error {
	until := time.Now().Add(leaseTime) // the database begins to count later
	has, err := r.Table.Claim(ctx, holder, leaseTime)
	if has {
		r.lease.until.Store(&until)
		r.lease.sent = r.Sent()
	} else if err == nil {
		r.lease.until.Store(nil)
	}
	return err
}

package node

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/disqo/disqo/aof"
)

// If another program removes or changes the files of the log, the node still has everything in memory. So it renews the
// log: it writes a new one. Changes go on meanwhile, but nothing is confirmed until the new log is complete.

const (
	guardEvery    = 250 * time.Millisecond // time between two checks of the files
	guardSegments = 64                     // sealed segments that one check looks at
	renewalDelay  = 250 * time.Millisecond // lets the other program finish before the directory is made again
)

// logGuard is the goroutine that checks the files of a log and renews it. It goes on with the renewed log.
type logGuard struct {
	node     *Node
	quit     chan struct{}
	quitOnce sync.Once
	wg       sync.WaitGroup
}

// guard starts the guard of a log. A snapshot has none, nor has a log without OnChanged.
func (n *Node) guard(j *journal) {
	if j.guard != nil {
		j.guard.wg.Go(j.guard.run)
	}
}

func (g *logGuard) run() {
	for g.sleep(guardEvery) {
		j := g.node.journal.Load()
		if j == nil || j.guard != g {
			return
		}
		changed := j.log.Verify(guardSegments)
		if changed == nil || !j.renewable() {
			continue
		}
		if !g.sleep(renewalDelay) {
			return
		}
		if err := g.node.renewLog(j, changed); err != nil {
			g.node.failLog(err)
			return
		}
	}
}

// sleep returns false if the guard was stopped meanwhile.
func (g *logGuard) sleep(d time.Duration) bool {
	select {
	case <-g.quit:
		return false
	case <-time.After(d):
		return true
	}
}

// stopGuard ends the guard of the current log, if there is one. logMu is not held.
func (n *Node) stopGuard() {
	if j := n.journal.Load(); j != nil && j.guard != nil {
		j.guard.quitOnce.Do(func() { close(j.guard.quit) })
		j.guard.wg.Wait()
	}
}

// renewable reports whether the log is renewed if its files are changed. A log that was just switched on is not: that
// fails instead.
func (j *journal) renewable() bool {
	return j.guard != nil && (j.renewing.Load() || j.compactor.complete())
}

// awaitsRenewal reports whether an error of the log only means that a new log will follow.
func (j *journal) awaitsRenewal(err error) bool { return IsLogChanged(err) && j.renewable() }

// IsLogChanged reports whether err says that another program has changed the files of the log.
func IsLogChanged(err error) bool { return errors.As(err, new(*aof.ChangedError)) }

// failLog tells the owner of the node that nothing can be confirmed any more.
func (n *Node) failLog(err error) {
	if n.onLogFailure != nil {
		n.onLogFailure(err)
	}
}

// renewLog replaces a log whose files were changed. What is left of them stays the log until the new one is complete,
// and is then kept in a subdirectory. The node is never without a journal, or it would confirm changes at once.
func (n *Node) renewLog(old *journal, changed *aof.ChangedError) error {
	n.logMu.Lock()
	defer n.logMu.Unlock()
	if n.journal.Load() != old {
		return nil
	}
	defer old.endOnce.Do(func() { close(old.ended) })
	o := old.options
	o.Policy = old.log.Policy()
	o.OnChanged(changed)
	n.stopJournal(old)
	old.log.Abandon()
	options := n.aofOptions(&o)
	options.KeepOld = true
	log, err := aof.Begin(options)
	if err != nil {
		return renewalError(changed, err)
	}
	j := n.newJournal(log, log.Start(), false, o)
	j.guard = old.guard
	j.renewing.Store(true)
	old.successor.Store(j)
	n.journal.Store(j)
	n.recordClock(true)
	j.compactor.start(func(err error) {
		switch {
		case err == nil:
			j.renewing.Store(false)
			o.OnRenewed()
		case !IsLogChanged(err) && !errors.Is(err, ErrStopped):
			n.failLog(renewalError(changed, err))
		}
	})
	return nil
}

func renewalError(changed *aof.ChangedError, err error) error {
	return fmt.Errorf("%v, and it could not be written again: %w", changed, err)
}

// renewBeforeClosing makes sure that a log that is about to be closed still has its files.
func (n *Node) renewBeforeClosing() error {
	j := n.journal.Load()
	if j == nil || !j.renewable() {
		return nil
	}
	<-j.compactor.imageEnded
	if changed := j.log.Verify(aof.AllSegments); changed != nil {
		if err := n.renewLog(j, changed); err != nil {
			return err
		}
		j = n.journal.Load()
		<-j.compactor.imageEnded
	}
	if !j.compactor.complete() {
		return fmt.Errorf("the files in %s were changed, and could not be written again", j.options.Dir)
	}
	return nil
}

// commit waits until everything before a position is safe. If the log is renewed, that is when the new one is complete.
func (j *journal) commit(end aof.Pos) error {
	err := j.log.Commit(end)
	if err == nil && !j.renewing.Load() {
		return nil
	}
	for {
		if err == nil {
			if <-j.compactor.imageEnded; j.compactor.complete() {
				return nil
			}
			err = cmp.Or(j.log.Err(), ErrStopped)
		}
		if !j.awaitsRenewal(err) {
			return err
		}
		<-j.ended
		if j = j.successor.Load(); j == nil {
			return err
		}
		err = nil
	}
}

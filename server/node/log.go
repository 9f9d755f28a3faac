package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/store"
)

// LogOptions say where the log is and how it is written.
type LogOptions struct {
	FS          aof.FS     // default: the system's
	Dir         string     // required
	Policy      aof.Policy // when to sync
	SegmentSize int64      // size of a file in bytes; 0 means the default of package aof
	RefuseTorn  bool       // return an error if the end of the log is torn
	QueueAll    bool       // after loading, queue all jobs that were queued, also if other nodes hold them
	Peers       bool       // the node belongs to a cluster
	Snapshot    bool       // StartLog only writes a snapshot: LeaveLog ends it, Close deletes an incomplete one
	ReadOnce    bool       // load the log but do not continue it; Policy has no effect

	// OnChanged is called when another program has changed the files, and OnRenewed when they were written again. If
	// they are nil, the log fails instead.
	OnChanged func(why error)
	OnRenewed func()
}

// Errors of the methods that switch or rewrite the log.
var (
	ErrLogOn     = errors.New("node: the log is on")
	ErrLogOff    = errors.New("node: the log is off")
	ErrRewriting = errors.New("node: the log is being rewritten")
)

// LogAdvice says what the user can do if the log in dir cannot be opened. It returns "" if the error itself says
// enough.
func LogAdvice(err error, dir string) string {
	switch {
	case errors.As(err, new(*aof.CorruptError)):
		return ". Nothing was changed. If this is a backup, copy it again. Otherwise find out what has damaged it, and copy the directory. " +
			"To start without its jobs, move the directory away. To see what a repair would keep: disqo-check-aof --repair " + dir
	case errors.As(err, new(*aof.TornError)):
		return ". Nothing was changed, as aof-load-truncated is no. To go on without what is torn, start once with aof-load-truncated yes. " +
			"To keep what is whole behind it: disqo-check-aof --repair " + dir
	case errors.As(err, new(*aof.FullError)):
		return ". Nothing is lost. Make some space on that disk, then start again"
	}
	return ""
}

func (n *Node) aofOptions(o *LogOptions) aof.Options {
	onFail := func(err error) {
		if o.OnChanged == nil || !IsLogChanged(err) { // a change is left to the guard, or to whoever waits for the first image
			n.failLog(err)
		}
	}
	return aof.Options{
		FS: o.FS, Dir: o.Dir, Policy: o.Policy, SegmentSize: o.SegmentSize, RefuseTorn: o.RefuseTorn,
		Now: n.logNow, Salt: func() uint32 { return uint32(n.rand()) }, Above: n.lastSegment, Manual: n.manual,
		OnFail: onFail, OnSpace: n.compactSoon,
		Alone: func() bool { return n.peers.view.Load().Linked.Empty() },
	}
}

// attach makes log the one that changes are appended to. hasImage says that all live records are in it already. The
// caller starts the compactor and the guard. logMu is held.
func (n *Node) attach(log *aof.Log, firstSegment uint32, hasImage bool, o LogOptions) *journal {
	j := n.newJournal(log, firstSegment, hasImage, o)
	if o.OnChanged != nil && !o.Snapshot {
		j.guard = &logGuard{node: n, quit: make(chan struct{})}
	}
	n.journal.Store(j)
	return j
}

func (n *Node) newJournal(log *aof.Log, firstSegment uint32, hasImage bool, o LogOptions) *journal {
	j := &journal{log: log, options: o, firstSegment: firstSegment, snapshot: o.Snapshot, ended: make(chan struct{})}
	if last := n.lastLog.Load(); last != nil {
		j.earlier = last.Sizes
	}
	j.compactor.init(n, j, hasImage)
	return j
}

// detach stops the appending to the log, and its compactor. When it returns, no change appends to the log any more.
// logMu is held.
func (n *Node) detach(j *journal) {
	n.journal.Store(nil)
	j.endOnce.Do(func() { close(j.ended) })
	for i := range n.shards {
		n.readSettled(&n.shards[i], func(*store.Shard) {}) // whoever has seen the old log keeps the shard until it has appended
	}
	n.stopJournal(j)
}

// stopJournal stops the compactor, and keeps what the next log must know of this one. logMu is held.
func (n *Node) stopJournal(j *journal) {
	j.compactor.stop()
	n.lastSegment = j.log.Head()
	last := j.compactor.info()
	last.Sizes = j.sizes()
	n.lastLog.Store(&last)
}

// StartLog starts a new log. Changes are appended from now on, and the compactor writes everything that the node has.
//
// done is called from another goroutine, or by StartLog if the node is Manual. Its error is nil if the log is complete
// and on disk: from then on, a restart loads it. If there is an error, because the disk is full or the node stops, the
// caller must call StopLog.
//
// Errors of StartLog itself are ErrLogOn, *aof.FullError, aof.ErrLocked and those of the file system.
func (n *Node) StartLog(o LogOptions, done func(error)) error {
	n.logMu.Lock()
	defer n.logMu.Unlock()
	if n.journal.Load() != nil {
		return ErrLogOn
	}
	log, err := aof.Begin(n.aofOptions(&o))
	if err != nil {
		return err
	}
	j := n.attach(log, log.Start(), false, o)
	n.recordClock(true)
	j.compactor.start(done)
	n.guard(j)
	return nil
}

// endLog detaches the log and ends it with a method of aof.Log.
func (n *Node) endLog(end func(*aof.Log) error) error {
	n.stopGuard()
	n.logMu.Lock()
	defer n.logMu.Unlock()
	j := n.journal.Load()
	if j == nil {
		return ErrLogOff
	}
	n.detach(j)
	return end(j.log)
}

// StopLog switches the log off and deletes it. If it stayed, a later start would load old jobs from it. If the log was
// not complete yet, the log that was there before it stays.
func (n *Node) StopLog() error {
	j := n.journal.Load()
	if j == nil {
		return ErrLogOff
	}
	return n.endLog(func(log *aof.Log) error {
		if !j.compactor.complete() && !j.renewing.Load() {
			return log.Discard()
		}
		return errors.Join(ExpectLog(j.options, false), log.Off())
	})
}

// LeaveLog stops the appending to a complete log but keeps its files. They are a snapshot of the jobs at this moment.
func (n *Node) LeaveLog() error {
	return n.endLog(func(log *aof.Log) error {
		err := cmp.Or(log.SetPolicy(aof.No), log.Sync(log.End()))
		log.Abandon() // Close would say that nothing is missing, but deliveries from now on are
		return err
	})
}

// closeLog closes the log, if there is one. If the log is not complete yet, closeLog waits for that, but it deletes a
// snapshot that is not complete.
func (n *Node) closeLog() error {
	n.stopGuard()
	lost := n.renewBeforeClosing()
	end := (*aof.Log).Close
	if j := n.journal.Load(); j != nil {
		if !j.snapshot {
			<-j.compactor.imageEnded
		}
		if !j.compactor.complete() {
			end = (*aof.Log).Discard
		}
	}
	err := cmp.Or(lost, n.endLog(end))
	if err == nil || errors.Is(err, ErrLogOff) {
		return nil
	}
	return fmt.Errorf("closing the log: %w", err)
}

// SetPolicy changes when the log is synced. It does not change the policy of a snapshot.
func (n *Node) SetPolicy(p aof.Policy) error {
	n.logMu.Lock()
	defer n.logMu.Unlock()
	if j := n.journal.Load(); j != nil && !j.snapshot {
		return j.log.SetPolicy(p)
	}
	return nil
}

// Backup writes a copy of the log to another directory; see aof.Log.Backup. If the log is off, it returns ErrLogOff.
func (n *Node) Backup(ctx context.Context, dir string) (*aof.Backup, error) {
	j := n.journal.Load()
	if j == nil || j.snapshot {
		return nil, ErrLogOff
	}
	return j.log.Backup(ctx, dir)
}

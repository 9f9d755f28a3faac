package broker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/node/persistence"
)

// LogFailure is the error of a broker whose append-only file cannot be written or synced. Changes that were not
// confirmed yet may or may not be on disk.
type LogFailure struct{ Err error }

func (e *LogFailure) Error() string {
	return fmt.Sprintf("the append-only file failed, and nothing can be promised any more: %v", e.Err)
}

// Unwrap returns the reason.
func (e *LogFailure) Unwrap() error { return e.Err }

// ErrStopLoading means that the broker was stopped while it loaded the append-only file. No job is lost.
var ErrStopLoading = errors.New("told to stop while the append-only file was loaded")

// Failed returns a channel that receives the error if the append-only file fails. The broker must then stop.
func (b *Broker) Failed() <-chan error { return b.failed }

func (b *Broker) logFailed(err error) {
	select {
	case b.failed <- err:
	default:
	}
}

// logOptions returns the options of the append-only file.
func (b *Broker) logOptions(cfg *config.Config) persistence.Options {
	policy, _ := aof.ParsePolicy(cfg.AppendFsync)
	return persistence.Options{
		FS: b.logFS, Dir: cfg.AOFDir(), Policy: policy, SegmentSize: cfg.AOFSegmentSize,
		RefuseTorn: !cfg.AOFLoadTruncated, QueueAll: cfg.AOFEnqueueJobsOnce, ReadOnce: !cfg.AppendOnly,
		Peers:     len(b.Identity.Peers()) > 0 || len(cfg.Join) > 0,
		Received:  b.Stats.NetInput.Total,
		OnChanged: b.logChanged, OnRenewed: func() { b.logRenewed(cfg) },
	}
}

// Load reads the append-only file, if the configuration asks for one. Then it adds the settings of queues from the configuration.
func (b *Broker) Load(ctx context.Context) error {
	cfg := b.Config.Get()
	if err := b.loadLog(ctx, cfg); err != nil {
		return err
	}
	return b.declareQueues(cfg)
}

func (b *Broker) loadLog(ctx context.Context, cfg *config.Config) error {
	loads := cfg.AppendOnly || cfg.AOFEnqueueJobsOnce
	if err := CheckAOFMark(b.Config, b.logFS); err != nil {
		return err
	}
	if err := b.checkLogPlace(cfg, loads); err != nil {
		return err
	}
	if err := b.saveAOFMark(cfg); err != nil || !loads { // first, so that a crash cannot leave a new file without its mark
		return err
	}
	if _, err := os.Stat(cfg.AOFDir()); cfg.AOFEnqueueJobsOnce && err != nil {
		return fmt.Errorf("aof-enqueue-jobs-once is set, but there is no append-only file to load: %w", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	b.Go(func() { b.reportLoading(ctx, cancel) })
	start := time.Now()
	b.Node.Rules.Expect(cfg.Queue)
	loaded, err := b.Node.AOF.Open(ctx, b.logOptions(cfg))
	if errors.Is(err, context.Canceled) {
		return ErrStopLoading
	}
	if err != nil {
		return fmt.Errorf("loading the append-only file in %s: %w%s", cfg.AOFDir(), err, persistence.Advice(err, cfg.AOFDir()))
	}
	b.reportLoaded(loaded, cfg, time.Since(start))
	if cfg.AppendOnly {
		b.expectLog(b.logOptions(cfg), true)
	}
	if cfg.AOFEnqueueJobsOnce {
		return b.finishEnqueueOnce()
	}
	return nil
}

// loadReportEvery is how often the progress of loading is logged.
const loadReportEvery = time.Second

// reportLoading logs the progress of loading until ctx ends. It cancels the loading if the broker must stop.
func (b *Broker) reportLoading(ctx context.Context, cancel func()) {
	defer cancel()
	tick := time.NewTicker(loadReportEvery)
	defer tick.Stop()
	for {
		select {
		case <-b.ending.Done():
			return
		case <-ctx.Done():
			return
		case <-tick.C:
			done, total := b.Node.AOF.LoadProgress()
			b.Log.Info("loading the append-only file", "bytes", done, "of", total, "percent", Percent(done, total))
		}
	}
}

// Percent returns how many per cent of total are done.
func Percent(done, total int64) int64 {
	if total <= 0 {
		return 0
	}
	return done * 100 / total
}

func (b *Broker) reportLoaded(l *persistence.Loaded, cfg *config.Config, took time.Duration) {
	b.Log.Info("the append-only file was loaded", "dir", cfg.AOFDir(), "jobs", l.Jobs, "queued", l.Queued,
		"expired", l.Expired, "records", l.Report.Records, "bytes", l.Report.Bytes, "clean", l.Report.Clean, "took", took)
	if l.Report.Empty && len(l.Report.Stale) > 0 {
		b.Log.Warn("the append-only file was not completed, so its files are removed; if you need its jobs, restore a backup",
			"dir", cfg.AOFDir(), "files", l.Report.Stale)
	}
	if torn := l.Report.Torn; torn != nil {
		b.Log.Warn("the end of the append-only file was torn and is cut: no later batch says that it was on disk; "+
			"this is normal after a crash and needs no action",
			"file", torn.File, "offset", torn.Offset, "bytes", torn.Bytes, "records", torn.Records, "why", torn.Why)
	}
	if l.Unfinished > 0 {
		b.Log.Warn("jobs have expired while the node was down; they are lost unless another node has finished them; "+
			"disqo import restores them from a backup with a new TTL; "+
			"to keep such jobs in future, add ONEXPIRE dead to their queue settings (QSET)", "jobs", l.Unfinished)
	}
	if l.InExpiredLists > 0 {
		b.Log.Warn("lists have expired while the node was down, and are deleted unless another node has renewed them; "+
			"disqo import restores them from a backup", "jobs", l.InExpiredLists)
	}
	if l.Doubtful > 0 {
		b.Log.Warn("at-most-once jobs may have been delivered before the node stopped, and are not queued again; "+
			"this is normal after a crash and needs no action", "jobs", l.Doubtful)
	}
}

// switchLog turns the append-only file on or off (CONFIG SET appendonly).
func (b *Broker) switchLog(cfg *config.Config) error {
	if !cfg.AppendOnly {
		err := b.Node.AOF.Stop()
		b.noteAOFSwitched(cfg) // a full disk has space for it now
		if err != nil && !errors.Is(err, persistence.ErrOff) {
			b.Log.Error("the append-only file is off, but may still be there: remove it", "dir", cfg.AOFDir(), "error", err)
			return nil
		}
		b.Log.Info("the append-only file is off and removed", "dir", cfg.AOFDir())
		return nil
	}
	if b.WritesSnapshot() {
		return errors.New("a BGREWRITEAOF is under way; try again when aof_rewrite_in_progress of INFO is 0")
	}
	b.Log.Info("the append-only file is being written; one that is there is replaced", "dir", cfg.AOFDir())
	return b.Node.AOF.Start(b.logOptions(cfg), func(err error) {
		switch {
		case err == nil:
			b.expectLog(b.logOptions(cfg), true)
			b.noteAOFSwitched(cfg)
			b.Log.Info("the append-only file is on: all jobs are on disk", "dir", cfg.AOFDir())
		case errors.Is(err, persistence.ErrStopped):
			b.Log.Warn("the append-only file was not completed; jobs are only in memory until you set appendonly yes again", "error", err)
		default:
			b.Log.Error("the append-only file could not be written, and is off; "+
				"jobs are only in memory: fix the disk, then send CONFIG SET appendonly yes", "dir", cfg.AOFDir(), "error", err)
			b.logStartFailed <- struct{}{}
		}
	})
}

// LogStartFailed returns a channel that receives a value if the append-only file could not be switched on. The receiver
// must call DisableAppendOnly.
func (b *Broker) LogStartFailed() <-chan struct{} { return b.logStartFailed }

// DisableAppendOnly sets appendonly to no, because the append-only file could not be switched on.
func (b *Broker) DisableAppendOnly() {
	if err := b.Config.Update("appendonly", "no"); err != nil {
		b.Log.Error("switching the append-only file off failed; send CONFIG SET appendonly no, then delete appendonlydir if it is still there",
			"error", err)
	}
}

// WritesSnapshot reports whether BGREWRITEAOF is writing a snapshot while appendonly is no.
func (b *Broker) WritesSnapshot() bool { return b.snapshot.Load() }

// LogInfo returns the state of the append-only file. The state is "off" while only a snapshot is written.
func (b *Broker) LogInfo() persistence.Info {
	info := b.Node.AOF.Info()
	if b.WritesSnapshot() {
		info.State = "off"
	}
	return info
}

// Rewrite makes the append-only file as small as possible. If appendonly is no, it writes a snapshot of the current
// jobs instead. Another goroutine calls done with the result.
func (b *Broker) Rewrite(done func(error)) error {
	err := b.Node.AOF.Rewrite(done)
	if !errors.Is(err, persistence.ErrOff) {
		return err
	}
	ended := make(chan error, 1)
	o := b.logOptions(b.Config.Get())
	o.Snapshot = true
	o.Policy = aof.No // later changes need not be in the snapshot
	if err := b.Node.AOF.Start(o, func(err error) { ended <- err }); err != nil {
		return err
	}
	b.snapshot.Store(true)
	b.Go(func() {
		defer b.snapshot.Store(false)
		select {
		case err := <-ended:
			if err == nil {
				err = b.Node.AOF.Leave()
			} else {
				err = errors.Join(err, b.Node.AOF.Stop())
			}
			done(err)
		case <-b.ending.Done(): // closing the node drops the snapshot
		}
	})
	return nil
}

// RewriteAndWait does the same as Rewrite for a broker that will stop next. The file also gets all changes until then,
// even if appendonly is no.
func (b *Broker) RewriteAndWait() error {
	ended := make(chan error, 1)
	done := func(err error) { ended <- err }
	err := b.Node.AOF.Rewrite(done)
	if errors.Is(err, persistence.ErrOff) {
		err = b.Node.AOF.Start(b.logOptions(b.Config.Get()), done)
	}
	if err != nil {
		return err
	}
	select {
	case err := <-ended:
		if err != nil && !b.Config.Get().AppendOnly {
			err = errors.Join(err, b.Node.AOF.Stop())
		}
		return err
	case <-b.ending.Done():
		return nil // the broker stops for another reason
	}
}

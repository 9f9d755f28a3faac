package aof

import "time"

const (
	lazyWriteDelay = 20 * time.Millisecond // delay for records that nobody waits for
	syncPeriod     = time.Second           // under EverySec and Auto
	maxUnsynced    = 4 << 20               // bytes; under those policies the head is synced at once if more are unsynced
)

// runSyncer is the goroutine that writes records nobody waits for, syncs periodically, and writes the idle
// batch. It sleeps when there is nothing to do, and ends with stopSyncer or when the AOF has ended.
func (l *Log) runSyncer() {
	defer close(l.syncerDone)
	tick := time.NewTicker(lazyWriteDelay)
	defer tick.Stop()
	last := time.Now()
	for {
		select {
		case <-l.stopSyncer:
			return
		case <-l.wakeSyncer:
			tick.Reset(lazyWriteDelay)
			if l.always() {
				last = time.Now()
			}
		case <-l.hurrySyncer:
			tick.Reset(lazyWriteDelay)
			l.syncerTick(&last)
		case <-tick.C:
			if !l.syncerTick(&last) {
				tick.Stop()
			}
		}
		if l.hasEnded() {
			return
		}
	}
}

// hurryIfAwaited makes the syncer write the buffer at once if a reservation waits for its space. Otherwise, work
// in many large steps would lose lazyWriteDelay at each of them. The caller holds mu.
func (l *Log) hurryIfAwaited() {
	if len(l.pending) > 0 && len(l.buffer) > BatchHeader {
		wake(l.hurrySyncer)
	}
}

// syncerTick does what is due. It returns false if nothing is left to do; then the next Append wakes the
// syncer.
//
// last is the time of the last periodic sync. Under Always there is none, so last is the time when the syncer
// was woken: an AOF with one commit a second is not idle.
func (l *Log) syncerTick(last *time.Time) bool {
	l.mu.Lock()
	buffered := len(l.buffer) > BatchHeader
	rewrite := l.syncBlocked != nil
	idle := l.needsIdleBatch() && (!l.always() || time.Since(*last) >= syncPeriod)
	l.mu.Unlock()
	hasWork := buffered || idle || rewrite
	if hasWork && l.acquire() == nil {
		if l.flush(rewrite) == nil && idle { // if it fails, the AOF has ended
			_ = l.writeIdleBatch()
		}
		l.release()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if unsynced := l.headUsed - l.headSynced; Policy(l.policy.Load()) != No && unsynced > 0 {
		if unsynced >= maxUnsynced || time.Since(*last) >= syncPeriod {
			*last = time.Now()
			l.syncing.begin()
			_ = l.syncHead() // if it fails, the AOF has ended
			l.syncing.end()
		}
		return true
	}
	l.syncerAsleep = len(l.buffer) == BatchHeader && !l.tokenTaken && !l.needsIdleBatch()
	return !l.syncerAsleep
}

// Tick does the work of the goroutines once, for a Manual AOF: it writes the buffer, syncs unless the policy
// is No, writes the idle batch and makes spares. Err and Full return its errors.
func (l *Log) Tick() {
	l.makeSpares()
	if l.acquire() != nil {
		return
	}
	if l.flush(Policy(l.policy.Load()) != No) == nil {
		_ = l.writeIdleBatch()
	}
	l.release()
	l.makeSpares()
}

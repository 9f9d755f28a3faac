package aof

import (
	"errors"
	"runtime"

	"github.com/disqo/disqo/store/planted"
)

// Secure is Commit for records that have no copy anywhere else. Under Auto it also waits until they are durable.
//
// Callers share syncs: one syncs for all that have written so far, while the next ones collect. It does so without the token, so
// Commit never waits for that.
func (l *Log) Secure(pos Pos) error {
	if err := l.Commit(pos); err != nil || l.Policy() != Auto {
		return err
	}
	if l.reached(pos, true) || planted.Is(planted.UnsyncedSingle) {
		return nil
	}
	err := l.shareSync(pos)
	if _, full := errors.AsType[*FullError](err); full {
		return l.Sync(pos) // only the goroutine with the token can repeat the sync
	}
	return err
}

// IsSynced reports whether everything before a position is durable.
func (l *Log) IsSynced(pos Pos) bool { return l.reached(pos, true) }

// shareSync returns when a position that is written is also synced, by the caller or by another one.
func (l *Log) shareSync(pos Pos) (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for err == nil && !l.reached(pos, true) {
		if l.sharesSync {
			l.sharedSyncEnded.Wait()
			continue
		}
		l.sharesSync = true
		l.mu.Unlock()
		runtime.Gosched() // lets other goroutines write first, so that they need no sync of their own
		l.mu.Lock()
		err = l.syncHead()
		l.sharesSync = false
		l.sharedSyncEnded.Broadcast()
	}
	return err
}

package aof

import (
	"runtime"
)

// Commit waits until everything before pos is in the kernel, and under Always until it is durable. It returns
// the error that ended the AOF, if there is one. The first waiter writes the records of all others too.
func (l *Log) Commit(pos Pos) error {
	return l.awaitPos(pos, l.always())
}

// Sync waits until everything before pos is durable, under any policy.
func (l *Log) Sync(pos Pos) error { return l.awaitPos(pos, true) }

func (l *Log) always() bool { return Policy(l.policy.Load()) == Always }

func (l *Log) reached(pos Pos, durable bool) bool {
	if durable {
		return Pos(l.synced.Load()) >= pos
	}
	return Pos(l.written.Load()) >= pos
}

func (l *Log) awaitPos(pos Pos, durable bool) error {
	if l.reached(pos, durable) {
		return nil
	}
	l.mu.Lock()
	if l.reached(pos, durable) {
		l.mu.Unlock()
		return nil
	}
	if gotToken, err := l.awaitTokenOrPos(pos, durable); !gotToken {
		return err
	}
	l.mu.Unlock()
	runtime.Gosched() // lets other goroutines append first, so that they need no write of their own
	l.mu.Lock()
	err := l.flush(durable)
	l.release()
	return err
}

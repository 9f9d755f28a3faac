package audit

import (
	"log/slog"
	"sync"
	"time"
)

// In each window, a user gets linesMax lines for each command. So a flood hides neither other users nor other commands.
const (
	window   = 10 * time.Second
	linesMax = 20
)

// Source is what shares a limit. Clients cannot make up its values.
type Source struct {
	User string
	Name string // of the command
}

// Entry is a line of the log.
type Entry struct {
	Source
	Client   string // its address
	Database int
	Command  string // with its arguments, but without secrets
	Result   string
}

// Log limits and writes entries. It is safe for concurrent use.
type Log struct {
	out *slog.Logger

	mu     sync.Mutex
	since  time.Time      // when the window began
	counts map[Source]int // entries in this window, written or not
}

// New returns a log that writes to out. Its owner must call Tick regularly, and Flush at the end.
func New(out *slog.Logger) *Log { return &Log{out: out, counts: map[Source]int{}} }

// Admit counts an entry, and reports whether it may be written. It is separate from Write, so that a flood is not formatted.
func (l *Log) Admit(from Source) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts[from]++
	return l.counts[from] <= linesMax
}

// Write writes an entry that Admit has allowed.
func (l *Log) Write(e Entry) {
	l.out.Info("audit", "user", e.User, "client", e.Client, "db", e.Database, "command", e.Command, "result", e.Result)
}

// Tick begins a new window if the current one is over.
func (l *Log) Tick(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.since) >= window {
		l.since = now
		l.endWindow()
	}
}

// Flush reports the entries that were left out so far.
func (l *Log) Flush() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.endWindow()
}

func (l *Log) endWindow() {
	for from, n := range l.counts {
		if n > linesMax {
			l.out.Info("audit lines were left out", "user", from.User, "command", from.Name, "count", n-linesMax)
		}
	}
	clear(l.counts)
}

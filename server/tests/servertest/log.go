package servertest

import (
	"regexp"
	"strings"
	"sync"
)

// Log is a log that can be read while others write to it.
type Log struct {
	mu   sync.Mutex
	text strings.Builder
}

// Write implements io.Writer.
func (l *Log) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

// String returns what was written so far.
func (l *Log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// Has reports whether the log has a text.
func (l *Log) Has(text string) bool { return strings.Contains(l.String(), text) }

var machineNotice = regexp.MustCompile(`.*(this program was built with cgo|maxclients is lowered).*\n`)

// WithoutMachineNotices removes the lines that a broker logs only on some machines: those with a C compiler, or with a
// low limit of open files.
func WithoutMachineNotices(log string) string { return machineNotice.ReplaceAllString(log, "") }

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

var cgoNotice = regexp.MustCompile(`^.*this program was built with cgo.*\n`)

// TrimCgoNotice removes the line with which a broker that was built with cgo begins its log.
func TrimCgoNotice(log string) string { return cgoNotice.ReplaceAllString(log, "") }

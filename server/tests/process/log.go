package process

import (
	"regexp"
	"sync"
)

// logTail is how many bytes of a log are kept for error messages.
const logTail = 32 << 10

// readyLine matches only a complete line, so the rest of the line is in the log when the address becomes known. It finds
// the address for TLS only if there is no other.
var readyLine = regexp.MustCompile(`(?:addresses|addresses=\[\] .* tls)="?\[+([0-9.]+:\d+).*\n`)

// log collects the output of a process, and finds its address there. It is safe for concurrent use.
type log struct {
	whole   bool
	hasAddr chan struct{} // closed when addr is set

	mu   sync.Mutex
	text []byte
	addr string
}

func newLog(whole bool) *log { return &log{whole: whole, hasAddr: make(chan struct{})} }

func (l *log) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = append(l.text, b...)
	if l.addr == "" {
		if m := readyLine.FindSubmatch(l.text); m != nil {
			l.addr = string(m[1])
			close(l.hasAddr)
		}
	}
	if !l.whole && len(l.text) > 2*logTail {
		l.text = append(l.text[:0], l.text[len(l.text)-logTail:]...)
	}
	return len(b), nil
}

func (l *log) address() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.addr
}

func (l *log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.whole {
		return string(l.text)
	}
	return string(l.text[max(0, len(l.text)-logTail):])
}

package main

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// outputBytesMax is the most bytes of lines that wait. The goroutine can hold the same amount again.
	outputBytesMax = 2 << 20

	outputRetry   = 500 * time.Millisecond // wait after a failed write
	outputOpenMax = 2 * time.Second        // the most time that a start waits for the file to open
	outputEndMax  = 2 * time.Second        // the most time that a stop waits for the last lines
)

// output writes log lines to standard error or to a file. Write never blocks. A goroutine writes the lines in order.
// The lines wait in memory while the reader hangs or the disk is full. If more than outputBytesMax are waiting, output
// drops further lines and writes a line that says how many. The owner must call Close.
type output struct {
	path   string    // of the file; "" for standard error
	stderr io.Writer // nil for a file

	file       *os.File    // used only by the goroutine; nil until it is open
	reopenFile atomic.Bool // the goroutine must reopen the file before the next write

	mu      sync.Mutex
	waiting bytes.Buffer // complete lines
	dropped int          // lines that were dropped since the last takeLines
	notices *slog.Logger // writes to waiting

	wakeup  chan struct{} // capacity 1; wakes the goroutine
	closing chan struct{} // closed when no more lines will come
	ended   chan struct{} // closed when the goroutine has ended
}

func newOutput() *output {
	o := &output{wakeup: make(chan struct{}, 1), closing: make(chan struct{}), ended: make(chan struct{})}
	o.notices = slog.New(slog.NewTextHandler(&o.waiting, nil))
	return o
}

// toStderr returns an output that writes to standard error.
func toStderr(stderr io.Writer) *output {
	o := newOutput()
	o.stderr = stderr
	go o.run()
	return o
}

// toFile returns an output that appends to a file. Opening can take long, for example for a named pipe without a
// reader. After outputOpenMax, toFile prints a message to stderr and returns. The lines then wait until the file is
// open.
func toFile(path string, stderr io.Writer) (*output, error) {
	o := newOutput()
	o.path = path
	opened := make(chan error, 1)
	go func() {
		err := o.open()
		o.reopenFile.Store(err != nil)
		opened <- err
		o.run()
	}()
	select {
	case err := <-opened:
		if err != nil {
			o.Close()
			return nil, err
		}
	case <-time.After(outputOpenMax):
		fmt.Fprintf(stderr, "disqo: logfile: %s is still being opened: does anybody read it? The log waits in memory\n", path)
	}
	return o, nil
}

// Write queues a line or drops it. It never returns an error.
func (o *output) Write(line []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.dropped > 0 || o.waiting.Len()+len(line) > outputBytesMax {
		o.dropped++
	} else {
		o.waiting.Write(line)
	}
	o.wake()
	return len(line), nil
}

// Reopen opens the path of the file again before the next line is written. Log rotation needs this.
func (o *output) Reopen() {
	if o.path != "" {
		o.reopenFile.Store(true)
		o.wake()
	}
}

// Close waits until all lines are written, but not longer than outputEndMax. If a write hangs, its goroutine stays
// until the process ends.
func (o *output) Close() {
	close(o.closing)
	select {
	case <-o.ended:
	case <-time.After(outputEndMax):
	}
}

func (o *output) wake() {
	select {
	case o.wakeup <- struct{}{}:
	default:
	}
}

// run writes lines until the output is closed.
func (o *output) run() {
	defer close(o.ended)
	defer func() { _ = o.file.Close() }()
	for last := false; !last; {
		select {
		case <-o.wakeup:
		case <-o.closing:
			last = true
		}
		o.reopen()
		for line := range bytes.Lines(o.takeLines()) {
			o.writeLine(line)
		}
	}
}

// takeLines returns the waiting lines. If lines were dropped, it adds a line that says how many.
func (o *output) takeLines() []byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.dropped > 0 {
		o.notices.Warn("log lines were dropped here, as the log could not be written; check the free disk space, or the program that reads the log",
			"dropped", o.dropped)
		o.dropped = 0
	}
	lines := o.waiting.Bytes()
	o.waiting = bytes.Buffer{}
	return lines
}

// writeLine writes a line. After an error it tries again until the output is closed.
func (o *output) writeLine(line []byte) {
	rest := line
	for last := false; ; {
		n, err := o.target().Write(rest)
		if err == nil || last {
			return
		}
		rest = rest[n:]
		select {
		case <-o.closing:
			last = true
		case <-time.After(outputRetry):
		}
		if o.reopen() {
			rest = line
		}
	}
}

// target returns the writer for the lines. If the file is not open yet, its Write returns an error.
func (o *output) target() io.Writer {
	if o.stderr != nil {
		return o.stderr
	}
	return o.file
}

// reopen opens the file again if reopenFile is set. It returns true if it did. After an error, the old file stays open.
func (o *output) reopen() bool {
	if !o.reopenFile.Swap(false) {
		return false
	}
	err := o.open()
	switch {
	case err == nil:
		return true
	case o.file == nil:
		o.reopenFile.Store(true)
	default:
		o.mu.Lock()
		defer o.mu.Unlock()
		o.notices.Warn("the log file could not be opened anew; the one before is written on; check permissions and free space, then send SIGHUP again",
			"error", err)
		o.wake()
	}
	return false
}

func (o *output) open() error {
	f, err := os.OpenFile(o.path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return fmt.Errorf("logfile: %w", err)
	}
	_ = o.file.Close()
	o.file = f
	return nil
}

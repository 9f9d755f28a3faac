package main

import (
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// pipe returns both ends of a pipe. The broker gets w as its standard error.
func pipe(t *testing.T) (r, w *os.File) {
	t.Helper()
	r, w, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() {
		_ = r.Close()
		_ = w.Close()
	})
	return r, w
}

// fullPipe returns the write end of a pipe that is full and has no reader.
func fullPipe(t *testing.T) *os.File {
	t.Helper()
	_, w := pipe(t)
	require.NoError(t, w.SetWriteDeadline(time.Now().Add(50*time.Millisecond)))
	for err := error(nil); err == nil; {
		_, err = w.Write(make([]byte, 4096))
	}
	return w
}

// If the disk is full, no line is lost when the log moves to another disk.
func TestOutputMovesOn(t *testing.T) {
	t.Parallel()
	const full = "/dev/full"
	path := filepath.Join(t.TempDir(), "log")
	require.NoError(t, os.Symlink(full, path))
	out, err := toFile(path, io.Discard)
	require.NoError(t, err)
	log := slog.New(slog.NewTextHandler(out, nil))
	log.Info("one")
	require.NoError(t, os.Remove(path))
	out.Reopen()
	log.Info("two")
	logged(t, path, `msg=one\n.*msg=two\n`)
	out.Close()

	_, err = toFile(filepath.Join(path, "none"), io.Discard)
	require.ErrorContains(t, err, "logfile: ")
}

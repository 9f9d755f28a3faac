package filelock

import (
	"errors"
	"io"
	"os"
)

// ErrHeld means that another process has the lock.
var ErrHeld = errors.New("filelock: another process has the lock")

// Lock locks a file, and makes it if it does not exist. The lock ends with Close, or with the process. Errors are
// ErrHeld, errors.ErrUnsupported if this system has no locks, and those of the file system.
func Lock(path string) (io.Closer, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := flock(f); err != nil {
		_ = f.Close()
		return nil, err
	}
	return locked{f}, nil
}

type locked struct{ *os.File }

func (l locked) Close() error { return errors.Join(funlock(l.File), l.File.Close()) }

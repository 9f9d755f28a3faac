package aof

import (
	"errors"
	"io/fs"

	"golang.org/x/sys/unix"

	"github.com/disqo/disqo/aof/goruntime"
)

// Allocate asks the file system to reserve the blocks. If the file system cannot do that, it writes zeros.
func (f osFile) Allocate(size int64) error {
	for {
		err := unix.Fallocate(int(f.Fd()), 0, 0, size)
		switch {
		case err == nil:
			return nil
		case errors.Is(err, unix.EINTR):
		case errors.Is(err, unix.EOPNOTSUPP), errors.Is(err, unix.EINVAL), errors.Is(err, unix.ENOSYS):
			return f.fillZeros(size)
		default:
			return &fs.PathError{Op: "fallocate", Path: f.Name(), Err: err}
		}
	}
}

// Sync calls fdatasync: it syncs contents and size, but not the timestamps. Other goroutines get the processor at once.
func (f osFile) Sync() error { return f.syncWith(goruntime.YieldingFdatasync) }

// SyncInPlace makes the file's data durable. It keeps the processor until the runtime takes it away, after some milliseconds.
func (f osFile) SyncInPlace() error { return f.syncWith(unix.Fdatasync) }

func (f osFile) syncWith(fdatasync func(fd int) error) error {
	for {
		err := fdatasync(int(f.Fd()))
		if err == nil {
			return nil
		}
		if !errors.Is(err, unix.EINTR) {
			return &fs.PathError{Op: "fdatasync", Path: f.Name(), Err: err}
		}
	}
}

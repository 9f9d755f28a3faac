package aof

import (
	"errors"
	"io/fs"
	"syscall"
	_ "unsafe" // for go:linkname

	"golang.org/x/sys/unix"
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
func (f osFile) Sync() error { return f.syncWith(yieldingFdatasync) }

// SyncInPlace is Sync, but keeps the processor until the runtime takes it away, after some milliseconds.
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

// yieldingFdatasync tells the scheduler that the call will block. Otherwise, nothing else runs on this processor until
// the monitor of the runtime notices it.
func yieldingFdatasync(fd int) error {
	if errno := blockingSyscall(unix.SYS_FDATASYNC, uintptr(fd)); errno != 0 {
		return errno
	}
	return nil
}

// blockingSyscall must not grow its stack or call instrumented code, because the goroutine has no processor.
//
//go:nosplit
//go:norace
func blockingSyscall(trap, arg uintptr) syscall.Errno {
	entersyscallblock()
	_, _, errno := syscall.RawSyscall6(trap, arg, 0, 0, 0, 0, 0)
	exitsyscall()
	return errno
}

// The runtime keeps these two functions for other packages: see go.dev/issue/67401.

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()

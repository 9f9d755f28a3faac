package goruntime

import (
	"syscall"
	_ "unsafe" // for go:linkname

	"golang.org/x/sys/unix"
)

// YieldingFdatasync tells the scheduler that the call will block. Otherwise, nothing else runs on this processor until
// the monitor of the runtime notices it.
//
// Three nodes with appendfsync always finish their jobs in 21% less time than with unix.Fdatasync (disqo-bench load -phases both).
func YieldingFdatasync(fd int) error {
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

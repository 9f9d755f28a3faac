//go:build (amd64 || arm64) && !race

package socket

import (
	"syscall"
	"unsafe"
)

// The sockets never block, so Go's scheduler need not know of these calls. If it does, it wakes its monitor thread, which
// then moves the other goroutines to a new thread in the middle of a write. recvfrom and sendto skip the checks that
// read and write make for files.
//
// Compared with syscall.Read and Write, this saves 3 to 5% of the CPU time of a single node (disqo-bench load, without batches). It saves
// 10% without sysmon.Calm, which has no effect in a build with cgo.
//
// The race detector needs the calls of package syscall, to see that a reply comes after its request.

func sysRead(fd int, b []byte) (int, error) {
	return result(syscall.RawSyscall6(syscall.SYS_RECVFROM, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), 0, 0, 0))
}

func sysWrite(fd int, b []byte) (int, error) {
	return result(syscall.RawSyscall6(syscall.SYS_SENDTO, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)), syscall.MSG_NOSIGNAL, 0, 0))
}

func result(n, _ uintptr, errno syscall.Errno) (int, error) {
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

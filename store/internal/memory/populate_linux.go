package memory

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// populate maps the pages of a block. If it fails, as before Linux 5.14, they are mapped at their first use.
func populate(block unsafe.Pointer, size uintptr) {
	_, _, _ = unix.RawSyscall(unix.SYS_MADVISE, uintptr(block), size, unix.MADV_POPULATE_WRITE)
}

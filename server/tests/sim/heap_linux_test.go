package sim

import (
	"runtime"
	"syscall"
)

// useHugePages asks for huge pages for the next GiB of the heap, which many systems give only on request. Simulations write to
// hundreds of megabytes between two collections. The advice stays with the addresses when the slice is freed.
func useHugePages() {
	_ = syscall.Madvise(make([]byte, 1<<30), syscall.MADV_HUGEPAGE) // a refusal costs only time
	runtime.GC()
}

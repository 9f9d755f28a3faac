package memory

import (
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"
)

// populate maps the pages of a block. If it fails, as before Linux 5.14, they are mapped at their first use.
//
// Mapping small pages in one call saves about 20% of the broker's CPU time without huge pages, and about 5% with them (disqo-bench load
// -phases produce -depth 64 -size 512).
func populate(block unsafe.Pointer, size uintptr) {
	mapHugePage(block, size)
	advise(uintptr(block), size, unix.MADV_POPULATE_WRITE)
}

const (
	hugePage = 2 << 20

	// maxHugePages limits the addresses that get huge pages to 32 GiB. Each page may split a mapping, and Linux allows 65,530 of those.
	maxHugePages = 1 << 14
)

// firstHugePage is where those addresses begin.
var firstHugePage atomic.Uintptr

// mapHugePage maps the huge page that begins in a new block, if one does and none of it is in use. The heap grows upwards, so the next
// allocations fill it without page faults. The advice is withdrawn at once, or the kernel would map again what the runtime releases.
//
// While a backlog grows, this saves 39% of the broker's CPU time with bodies of 512 bytes, and 77% with 10 KiB (disqo-bench load -phases
// produce, in batches). That is in a virtual machine, where page faults are expensive.
func mapHugePage(block unsafe.Pointer, size uintptr) {
	page := (uintptr(block) + size - 1) &^ (hugePage - 1)
	if page < uintptr(block) {
		return
	}
	firstHugePage.CompareAndSwap(0, page)
	if (page-firstHugePage.Load())/hugePage < maxHugePages {
		advise(page, hugePage, unix.MADV_HUGEPAGE)
		advise(page, 1, unix.MADV_POPULATE_WRITE)
		advise(page, hugePage, unix.MADV_NOHUGEPAGE)
	}
}

// advise ignores errors, because advice changes only the speed.
func advise(start, size, advice uintptr) {
	_, _, _ = unix.RawSyscall(unix.SYS_MADVISE, start, size, advice)
}

package compare

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// processCPU returns the processor time of a process, or 0 if it has ended.
func processCPU(pid int) time.Duration {
	clock := int32(^pid<<3 | 2) // what clock_getcpuclockid returns. /proc counts only in steps of 10 ms
	var t unix.Timespec
	if unix.ClockGettime(clock, &t) != nil {
		return 0
	}
	return time.Duration(t.Nano())
}

// processMemory returns the resident memory of a process in bytes, or 0 if it has ended.
func processMemory(pid int) int64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0
	}
	pages, _ := strconv.ParseInt(string(bytes.Fields(text)[1]), 10, 64)
	return pages * int64(os.Getpagesize())
}

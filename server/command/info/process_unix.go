//go:build unix

package info

import (
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

func cpuTimes() (t processTimes) {
	var own, children unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &own)
	_ = unix.Getrusage(unix.RUSAGE_CHILDREN, &children)
	return processTimes{
		user: time.Duration(own.Utime.Nano()), system: time.Duration(own.Stime.Nano()),
		childUser: time.Duration(children.Utime.Nano()), childSystem: time.Duration(children.Stime.Nano()),
	}
}

// residentBytes returns the resident memory of the process, or 0 if it is unknown.
func residentBytes() int64 {
	text, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0
	}
	fields := strings.Fields(string(text))
	if len(fields) < 2 {
		return 0
	}
	pages, _ := strconv.ParseInt(fields[1], 10, 64)
	return pages * int64(os.Getpagesize())
}

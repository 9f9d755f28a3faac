package main

import (
	"bytes"
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
)

// setProcs sets how many threads run Go code at the same time (GOMAXPROCS). If n is 0, the environment variable
// GOMAXPROCS decides, or else defaultProcs.
func setProcs(n int) {
	if n == 0 {
		allowed := runtime.GOMAXPROCS(0)
		n = defaultProcs(allowed, hostCPUs())
		if n == allowed || os.Getenv("GOMAXPROCS") != "" {
			return // the runtime goes on following the limit of the container
		}
	}
	runtime.GOMAXPROCS(n)
}

// defaultProcs leaves one processor of the host to the clients, the network and the disk. This is faster: if no
// processor is free for a thread, waking it costs more than it gains. A container that is allowed only a part of
// the host uses all of that part.
func defaultProcs(allowed, host int) int { return max(1, min(allowed, host-1)) }

// hostCPUs counts the processors of the machine. On Linux, that includes those that this process may not use.
func hostCPUs() int {
	stat, _ := os.ReadFile("/proc/stat") // a line with the total, then one for each processor
	return max(runtime.NumCPU(), bytes.Count(stat, []byte("\ncpu")))
}

// reportCgo logs if this program was built with cgo, in which sysmon.Calm has no effect.
func reportCgo(log *slog.Logger) {
	info, ok := debug.ReadBuildInfo()
	if ok && runtime.GOOS == "linux" && slices.Contains(info.Settings, debug.BuildSetting{Key: "CGO_ENABLED", Value: "1"}) {
		log.Info("this program was built with cgo, and needs more CPU time for each job; build it with CGO_ENABLED=0")
	}
}

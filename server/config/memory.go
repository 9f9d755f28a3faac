package config

import (
	"io/fs"
	"math"
	"os"
	slashed "path"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
)

// Memory is an amount of memory, and where it was found.
type Memory struct {
	Bytes  int64 // 0 = unknown
	Source string
}

// MachineMemory returns how much memory this process can use. That is the smallest of the machine's memory, the limits
// of the control groups around the process (containers, services), and GOMEMLIMIT. The result is computed once. The
// first call must come before the program sets its own memory limit.
var MachineMemory = sync.OnceValue(func() Memory {
	m := findMemory(os.DirFS("/"))
	if os.Getenv("GOMEMLIMIT") != "" {
		if n := debug.SetMemoryLimit(-1); m.Bytes == 0 || n < m.Bytes {
			return Memory{n, "GOMEMLIMIT"}
		}
	}
	return m
})

// Defaults on a machine with enough memory.
const (
	standardMaxMemory   = 1 * gb
	standardOutputLimit = 64 * mb
	standardPubSubLimit = 32 * mb
)

// DefaultMaxMemory returns the default of maxmemory: half of what the process can use, or the standard value if that is
// unknown. The other half is for connections, for the garbage collector, and for loading the append-only file, which needs
// memory for both the data and the jobs made from it.
func DefaultMaxMemory() Memory {
	if m := MachineMemory(); m.Bytes > 0 && m.Bytes < math.MaxInt64 { // the maximum is GOMEMLIMIT=off
		return Memory{m.Bytes / 2, "half of " + m.Source}
	}
	return Memory{standardMaxMemory, "the default"}
}

// defaultOutputLimit returns the default of client-output-buffer-limit normal.
func defaultOutputLimit() OutputLimit { return OutputLimit{Hard: affordable(standardOutputLimit)} }

// defaultPubSubLimit returns the default of client-output-buffer-limit pubsub. It is that of Redis, if there is enough
// memory.
func defaultPubSubLimit() OutputLimit {
	hard := affordable(standardPubSubLimit)
	return OutputLimit{Hard: hard, Soft: hard / 4, SoftSeconds: 60}
}

// affordable returns a limit for the unread replies of one client. It is at most 1/50 of what the process can use, so a
// few clients that do not read cannot use up the memory.
func affordable(limit int64) int64 {
	if m := MachineMemory(); m.Bytes > 0 {
		limit = min(limit, max(1, m.Bytes/50/mb)*mb)
	}
	return limit
}

// maxMemory is a size with the default DefaultMaxMemory.
func maxMemory(field func(*Config) *int64) codec {
	k := size(field, standardMaxMemory, 0, unboundedBytes)
	k.reset = func(c *Config) { *field(c) = DefaultMaxMemory().Bytes }
	return k
}

// findMemory reads the memory limits from the files of Linux below root. On other systems it finds nothing.
func findMemory(root fs.FS) Memory {
	var least Memory
	consider := func(n int64, source string) {
		// Control groups version 1 use a number near the maximum for "no limit".
		lowest := least.Bytes == 0 || n < least.Bytes
		if n > 0 && n < math.MaxInt64/2 && lowest {
			least = Memory{n, source}
		}
	}
	info, _ := fs.ReadFile(root, "proc/meminfo")
	if _, total, ok := strings.Cut(string(info), "MemTotal:"); ok {
		total, _, _ = strings.Cut(total, "kB")
		kilobytes, _ := strconv.ParseInt(strings.TrimSpace(total), 10, 64)
		consider(kilobytes<<10, "the machine")
	}
	for _, file := range limitFiles(root) {
		text, _ := fs.ReadFile(root, file)
		consider(limitIn(string(text)), "/"+file)
	}
	return least
}

// limitIn returns the limit in one of limitFiles, or 0 if it has none.
func limitIn(text string) int64 {
	if _, rest, isStat := strings.Cut(text, "hierarchical_memory_limit "); isStat {
		text, _, _ = strings.Cut(rest, "\n")
	}
	n, _ := strconv.ParseInt(strings.TrimSpace(text), 10, 64) // 0 for "max"
	return n
}

// limitFiles returns the files that can have a memory limit for this process: those of its control group, and of all
// groups around it that are visible. Version 1 also reports the limit of the invisible ones, in memory.stat. Version 2 does not.
func limitFiles(root fs.FS) (files []string) {
	groups, _ := fs.ReadFile(root, "proc/self/cgroup")
	mounts, _ := fs.ReadFile(root, "proc/self/mountinfo")
	for mount := range strings.Lines(string(mounts)) {
		// Example: 35 31 0:32 /top /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory
		place, kind, _ := strings.Cut(mount, " - ")
		at := strings.Fields(place)
		of := strings.Fields(kind)
		if len(at) < 5 || len(of) < 3 {
			continue
		}
		controller := ""
		names := []string{"memory.max", "memory.high"}
		if of[0] == "cgroup" && strings.Contains(","+of[2]+",", ",memory,") {
			controller = "memory"
			names = []string{"memory.limit_in_bytes"}
		} else if of[0] != "cgroup2" {
			continue
		}
		own := ownGroup(string(groups), controller, at[3])
		for group := own; ; group = slashed.Dir(group) {
			for _, name := range names {
				files = append(files, slashed.Join(at[4], group, name)[1:])
			}
			if group == "/" {
				break
			}
		}
		if controller != "" {
			files = append(files, slashed.Join(at[4], own, "memory.stat")[1:])
		}
	}
	return files
}

// ownGroup returns the control group of this process as a path below the group top. controller is "" for version 2. If
// the group is not below top, it is not visible, and the result is "/".
func ownGroup(groups, controller, top string) string {
	for line := range strings.Lines(groups) {
		// Example: 4:cpu,memory:/top/own
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(f) < 3 || !strings.Contains(","+f[1]+",", ","+controller+",") {
			continue
		}
		if below, ok := strings.CutPrefix(f[2]+"/", strings.TrimSuffix(top, "/")+"/"); ok {
			return slashed.Join("/", below)
		}
	}
	return "/"
}

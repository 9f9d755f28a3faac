//go:build !unix

package info

// On other systems these statistics are not available.

func cpuTimes() processTimes { return processTimes{} }

func residentBytes() int64 { return 0 }

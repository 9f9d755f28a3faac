//go:build !linux

package goruntime

// CalmMonitor does nothing, because only Linux has a timer slack for each thread.
func CalmMonitor() {}

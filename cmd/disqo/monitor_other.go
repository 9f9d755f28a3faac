//go:build !linux

package main

// calmMonitor does nothing, because only Linux has a timer slack for each thread.
func calmMonitor() {}

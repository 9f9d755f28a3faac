//go:build !linux

package sysmon

// Calm does nothing, because only Linux has a timer slack for each thread.
func Calm() {}

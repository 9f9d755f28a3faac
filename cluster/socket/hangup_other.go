//go:build !linux

package socket

import "syscall"

// DetectsHangups says that HungUp works on this system.
const DetectsHangups = false

// HungUp returns false: this system does not tell before all input is read.
func HungUp(syscall.RawConn) bool { return false }

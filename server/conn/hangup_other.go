//go:build !linux

package conn

import (
	"net"
	"syscall"
)

// Other systems do not report what the client's kernel has acknowledged. There, data counts as delivered when the local
// kernel has accepted it.

func unackedOf(uintptr) int { return 0 }

func ended(syscall.RawConn) bool { return true }

func shutdownSocket(nc net.Conn) { _ = nc.Close() }

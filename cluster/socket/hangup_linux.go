package socket

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// DetectsHangups says that HungUp works on this system.
const DetectsHangups = true

// HungUp reports whether the other side has closed its side of the connection or reset it. It works even if there is unread
// input. raw may be nil.
func HungUp(raw syscall.RawConn) (gone bool) {
	if raw == nil {
		return false
	}
	err := raw.Control(func(fd uintptr) {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
		gone = err == nil && n > 0
	})
	return gone || err != nil // an error means that the connection is closed here
}

package conn

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/disqo/disqo/cluster/socket"
)

// detectsHangups says that hungUp works on this system.
const detectsHangups = true

// hungUp reports whether the client has closed its side of the connection or reset it. It works even if there is unread
// input.
func hungUp(raw syscall.RawConn) (gone bool) {
	if raw == nil {
		return false
	}
	err := raw.Control(func(fd uintptr) {
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
		gone = err == nil && n > 0
	})
	return gone || err != nil // an error means that the connection is closed here
}

// unackedOf returns how many bytes of a socket the client's kernel has not acknowledged, or 0 if the system does not tell.
func unackedOf(fd uintptr) int {
	left, _ := unix.IoctlGetUint32(int(fd), unix.SIOCOUTQ) // 0 after an error
	return int(left)
}

// ended reports whether a TCP connection has ended, so that nothing more will be acknowledged.
func ended(tcp syscall.RawConn) (closed bool) {
	err := tcp.Control(func(fd uintptr) {
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		closed = err != nil || info.State == unix.BPF_TCP_CLOSE
	})
	return closed || err != nil
}

// shutdownSocket ends a connection in both directions. Reads and writes return, and the kernel still sends the data
// that it has accepted. Afterwards, unacked still works. The socket must be closed later.
func shutdownSocket(nc net.Conn) {
	if raw := socket.Raw(nc); raw != nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.Shutdown(int(fd), unix.SHUT_RDWR) })
		return
	}
	_ = nc.Close()
}

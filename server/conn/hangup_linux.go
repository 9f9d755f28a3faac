package conn

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/disqo/disqo/cluster/socket"
)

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

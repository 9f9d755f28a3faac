//go:build unix

package socket

import (
	"io"
	"net"
	"syscall"
)

// Raw returns the raw connection of a plain socket. It returns nil for other connections, such as TLS, whose data
// is not what the socket sends.
func Raw(nc net.Conn) syscall.RawConn {
	switch c := nc.(type) {
	case *net.TCPConn:
		raw, _ := c.SyscallConn()
		return raw
	case *net.UnixConn:
		raw, _ := c.SyscallConn()
		return raw
	}
	return nil
}

// WriteOnce writes as much as possible without waiting.
func WriteOnce(fd uintptr, b []byte) (int, error) {
	for {
		n, err := sysWrite(int(fd), b)
		switch err {
		case nil:
			return n, nil
		case syscall.EINTR:
			continue
		case syscall.EAGAIN:
			return 0, nil
		}
		return 0, err
	}
}

// ReadOnce reads available input without waiting. It returns 0 if there is none.
func ReadOnce(fd uintptr, b []byte) (int, error) {
	for {
		n, err := sysRead(int(fd), b)
		switch {
		case err == syscall.EINTR:
			continue
		case err == syscall.EAGAIN:
			return 0, nil
		case err == nil && n == 0:
			return 0, io.EOF
		}
		return max(n, 0), err
	}
}

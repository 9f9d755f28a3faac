//go:build !unix

package socket

import (
	"errors"
	"net"
	"syscall"
)

// Raw returns nil: on this system, callers must use the methods of the connection.
func Raw(net.Conn) syscall.RawConn { return nil }

// WriteOnce is not possible without Raw.
func WriteOnce(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }

// ReadOnce is not possible without Raw.
func ReadOnce(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }

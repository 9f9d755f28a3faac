//go:build !windows

package errno

import "syscall"

// native is empty, because this system returns the POSIX errors themselves.
var native map[syscall.Errno][]syscall.Errno

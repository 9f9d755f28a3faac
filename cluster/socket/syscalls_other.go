//go:build unix && !(linux && (amd64 || arm64) && !race)

package socket

import "syscall"

var sysRead, sysWrite = syscall.Read, syscall.Write

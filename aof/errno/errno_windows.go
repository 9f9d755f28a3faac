package errno

import (
	"syscall"

	"golang.org/x/sys/windows"
)

// native has what Windows returns for each POSIX error. Overlapped calls on sockets can end with an ERROR_ code instead of Winsock's.
var native = map[syscall.Errno][]syscall.Errno{
	syscall.EADDRINUSE:   {windows.WSAEADDRINUSE},
	syscall.ECONNREFUSED: {windows.WSAECONNREFUSED, windows.ERROR_CONNECTION_REFUSED},
	syscall.ECONNRESET:   {windows.WSAECONNRESET, windows.ERROR_NETNAME_DELETED},
	syscall.EPIPE:        {windows.WSAECONNABORTED, windows.WSAESHUTDOWN, windows.ERROR_BROKEN_PIPE},

	syscall.EACCES:       {windows.ERROR_ACCESS_DENIED},
	syscall.EDQUOT:       {windows.ERROR_DISK_QUOTA_EXCEEDED},
	syscall.EFBIG:        {windows.ERROR_FILE_TOO_LARGE},
	syscall.EINVAL:       {windows.ERROR_INVALID_NAME, windows.ERROR_INVALID_PARAMETER},
	syscall.ELOOP:        {windows.ERROR_CANT_RESOLVE_FILENAME},
	syscall.EMFILE:       {windows.ERROR_TOO_MANY_OPEN_FILES},
	syscall.ENAMETOOLONG: {windows.ERROR_FILENAME_EXCED_RANGE},
	syscall.ENOSPC:       {windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL},
	syscall.ENOTDIR:      {windows.ERROR_DIRECTORY},
	syscall.EROFS:        {windows.ERROR_WRITE_PROTECT},
	syscall.EXDEV:        {windows.ERROR_NOT_SAME_DEVICE},
}

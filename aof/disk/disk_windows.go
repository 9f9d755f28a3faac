package disk

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"syscall"

	"golang.org/x/sys/windows"
)

// Open opens a file that can be renamed or removed while it is open, which os.OpenFile does not allow here. flags is
// O_RDONLY, O_RDWR, or O_RDWR|O_CREATE|O_EXCL.
func Open(path string, flags int) (*os.File, error) {
	return open(path, flags, windows.FILE_ATTRIBUTE_NORMAL)
}

func open(path string, flags int, attributes uint32) (*os.File, error) {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	var access, creation uint32 = windows.GENERIC_READ, windows.OPEN_EXISTING
	if flags&os.O_RDWR != 0 {
		access |= windows.GENERIC_WRITE
	}
	if flags&os.O_CREATE != 0 {
		creation = windows.CREATE_NEW
	}
	const share = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	handle, err := windows.CreateFile(name, access, share, nil, creation, attributes, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: path, Err: err}
	}
	return os.NewFile(uintptr(handle), path), nil
}

// SyncDir makes the entries of a directory durable, where Windows allows it. The directory must be open for writing
// (go.dev/issue/75541), and even then network drives refuse.
func SyncDir(dir string) error {
	d, err := open(dir, os.O_RDWR, windows.FILE_FLAG_BACKUP_SEMANTICS)
	if err == nil {
		err = errors.Join(d.Sync(), d.Close())
	}
	if isAny(err, windows.ERROR_ACCESS_DENIED, windows.ERROR_SHARING_VIOLATION, windows.ERROR_INVALID_FUNCTION, errors.ErrUnsupported) {
		return nil
	}
	return err
}

// IsFull reports whether an error means that the disk is full. ENOSPC comes from simulated disks.
func IsFull(err error) bool {
	return isAny(err, windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL, windows.ERROR_DISK_QUOTA_EXCEEDED, syscall.ENOSPC)
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

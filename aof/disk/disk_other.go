//go:build !windows

package disk

import (
	"errors"
	"os"
	"syscall"
)

// Open opens a file that can be renamed or removed while it is open. flags is O_RDONLY, O_RDWR, or O_RDWR|O_CREATE|O_EXCL.
func Open(path string, flags int) (*os.File, error) { return os.OpenFile(path, flags, 0o600) }

// SyncDir makes the entries of a directory durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// IsFull reports whether an error means that the disk is full. btrfs may report that as EAGAIN.
func IsFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EAGAIN)
}

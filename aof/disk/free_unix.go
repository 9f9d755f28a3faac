//go:build linux || darwin

package disk

import "golang.org/x/sys/unix"

// Free returns how many bytes an ordinary user can still write to the file system of a directory.
func Free(dir string) (int64, error) {
	var stat unix.Statfs_t
	err := unix.Statfs(dir, &stat)
	return int64(stat.Bavail) * int64(stat.Bsize), err
}

//go:build unix

package server

import "golang.org/x/sys/unix"

// fileLimit returns how many descriptors the process may have, 0 if the system does not say.
func fileLimit() int {
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) != nil {
		return 0
	}
	return int(min(limit.Cur, 1<<30))
}

// mayWrite returns an error if this process cannot write to a file or directory.
func mayWrite(path string) error { return unix.Access(path, unix.W_OK) }

//go:build !unix

package server

import "os"

func fileLimit() int { return 0 }

// mayWrite checks only that a path exists, because these systems have access lists.
func mayWrite(path string) error {
	_, err := os.Stat(path)
	return err
}

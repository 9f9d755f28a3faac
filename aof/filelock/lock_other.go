//go:build !(unix || windows) || solaris || aix

package filelock

import (
	"errors"
	"fmt"
	"os"
)

func flock(f *os.File) error { return fmt.Errorf("locking %s: %w", f.Name(), errors.ErrUnsupported) }

func funlock(*os.File) error { return nil }

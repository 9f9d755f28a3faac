//go:build !(linux || darwin || windows)

package disk

import "errors"

// Free cannot tell on this system how much space is left.
func Free(string) (int64, error) { return 0, errors.ErrUnsupported }

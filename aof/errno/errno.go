// Package errno recognizes the errors of the operating system by their POSIX names. On Windows, most constants of package syscall,
// such as ECONNREFUSED, are invented numbers that no call returns, so errors.Is never finds them.
package errno

import (
	"errors"
	"slices"
	"syscall"
)

// Is reports whether err is one of some POSIX errors, or what this system returns in its place.
func Is(err error, posix ...syscall.Errno) bool {
	is := func(e syscall.Errno) bool { return errors.Is(err, e) }
	return slices.ContainsFunc(posix, func(e syscall.Errno) bool { return is(e) || slices.ContainsFunc(native[e], is) })
}

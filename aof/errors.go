package aof

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"github.com/disqo/disqo/aof/disk"
	"github.com/disqo/disqo/aof/errno"
)

var (
	// ErrBusy means that a reservation was not granted before its deadline.
	ErrBusy = errors.New("aof: the reservation was not granted before the deadline")
	// ErrClosed means that the AOF was closed, switched off or abandoned.
	ErrClosed = errors.New("aof: the AOF is closed")
	// ErrUnfinished means that the AOF has no complete image yet, so there is nothing to back up.
	ErrUnfinished = errors.New("aof: the AOF is not complete yet")
	// ErrBackup means that another backup is running.
	ErrBackup = errors.New("aof: a backup is under way")
	// ErrNotEmpty means that the directory for a backup is not empty.
	ErrNotEmpty = errors.New("aof: the directory is not empty")
	// ErrTooLarge means that a reservation is larger than MaxReserve.
	ErrTooLarge = errors.New("aof: records too large for one batch")
)

// errNumbers ends an AOF after about four billion segments.
var errNumbers = errors.New("aof: the numbers of segments are used up")

// FullError means that the AOF cannot take more data for now. Either a new segment cannot be made, for lack
// of disk space, file descriptors or permission. Or an existing segment cannot be written, for lack of disk
// space.
type FullError struct {
	Path string // the file that could not be made, enlarged or written
	Need int64  // bytes: the size of the file, or of the data
	Err  error  // the reason, such as ENOSPC

	writing bool
}

func (e *FullError) Error() string {
	why := e.Err
	if at := (*fs.PathError)(nil); errors.As(why, &at) {
		why = at.Err // the message has the path already
	}
	verb := "make"
	if e.writing {
		verb = "write"
	}
	return fmt.Sprintf("aof: cannot %s %s, which needs %s bytes: %v", verb, e.Path, withCommas(e.Need), why)
}

// Unwrap returns the reason that the system gave.
func (e *FullError) Unwrap() error { return e.Err }

// CorruptError means that durable data is damaged or missing. Nothing was changed on the disk.
type CorruptError struct {
	File   string // name in the directory
	Offset int64  // where the damage begins, in bytes
	Why    string // what is wrong there
	Lost   string // what is lost if the damage is ignored
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("aof: %s is corrupt at offset %d: %s; at stake: %s", e.File, e.Offset, e.Why, e.Lost)
}

// TornError describes the torn end of an AOF after a crash: data that was written, but never known to be
// durable.
type TornError struct {
	File    string // name in the directory
	Offset  int64  // where the AOF ends now, in bytes
	Bytes   int64  // from Offset to the last byte that is not zero
	Batches int    // valid batches after the damage; they are dropped
	Records int    // records in those batches
	Why     string // what is wrong at Offset
}

func (e *TornError) Error() string {
	return fmt.Sprintf("aof: the end of %s is torn at offset %d (%s): %s bytes, with %d whole batches of %d records behind it",
		e.File, e.Offset, e.Why, withCommas(e.Bytes), e.Batches, e.Records)
}

// VersionError means that a segment has a format that this program does not know.
type VersionError struct {
	File         string // name in the directory
	Found, Known uint32 // versions of the format
}

func (e *VersionError) Error() string {
	return fmt.Sprintf("aof: %s was written by a newer version (format %d, this program reads %d)", e.File, e.Found, e.Known)
}

// isFull reports whether err only means that no segment can be made for now, for lack of disk space, file
// descriptors or permission. Data that was already written is safe then.
func isFull(err error) bool {
	return noSpace(err) || errno.Is(err, syscall.EMFILE, syscall.ENFILE, syscall.EACCES, syscall.EPERM, syscall.EROFS, syscall.EFBIG)
}

// noSpace reports whether err means that the disk is full. A full btrfs sometimes returns EAGAIN.
func noSpace(err error) bool {
	return disk.IsFull(err)
}

func isNotExist(err error) bool { return errors.Is(err, fs.ErrNotExist) }

// withCommas formats n with commas between thousands.
func withCommas(n int64) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", withCommas(n/1000), n%1000)
}

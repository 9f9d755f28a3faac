package aof

import (
	"errors"
	"io"
)

// ErrLocked means that another process has the directory open.
var ErrLocked = errors.New("aof: the directory is in use by another process")

// FS is the part of a file system that the AOF uses. OS returns the real one. Paths are those of the
// operating system.
//
// Errors wrap those of io/fs and syscall. Any method that changes something may return ENOSPC or EDQUOT: the
// disk is full. All methods are safe for concurrent use.
type FS interface {
	// MkdirAll makes a directory and its parents, durably. It succeeds if the directory exists.
	MkdirAll(dir string) error
	// List returns the names in a directory, sorted.
	List(dir string) ([]string, error)
	// Create makes an empty file for reading and writing. It fails if the file exists.
	Create(path string) (File, error)
	// Open opens a file for reading and, if write is set, for writing.
	Open(path string, write bool) (File, error)
	// Rename moves a file within a directory, or to another one.
	Rename(from, to string) error
	// Link gives a file a second name. It fails if that name exists. Both names have the same contents, and
	// the file exists until its last name is removed.
	Link(from, to string) error
	// Remove unlinks a file.
	Remove(path string) error
	// SyncDir makes the entries of a directory durable: files that were made, moved, linked or removed in it.
	SyncDir(dir string) error
	// Free returns how many bytes are left on the disk of a directory.
	Free(dir string) (int64, error)
	// Lock locks a file, and makes it if it does not exist. It fails with ErrLocked if another process has
	// the lock. Close releases the lock, and so does the end of the process.
	Lock(path string) (io.Closer, error)
}

// File is an open file.
type File interface {
	io.ReaderAt
	// WriteAt is io.WriterAt. Callers treat a short write as an error, even if err is nil.
	io.WriterAt
	io.Closer
	// Size returns the length in bytes.
	Size() (int64, error)
	// Allocate makes the file at least size bytes long and reserves disk blocks for all of them. New bytes
	// read as zeros.
	Allocate(size int64) error
	// Truncate cuts the file to size bytes.
	Truncate(size int64) error
	// Sync makes the contents and the size of the file durable. After an error it must not be called again,
	// with one exception: if the disk was full, write the same data again first, then call Sync.
	Sync() error
}

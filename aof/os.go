package aof

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/disqo/disqo/aof/disk"
	"github.com/disqo/disqo/aof/filelock"
)

// OS returns the real file system.
func OS() FS { return osFS{} }

type osFS struct{}

// MkdirAll syncs the parent of each directory that it makes.
func (o osFS) MkdirAll(dir string) error {
	dir = filepath.Clean(dir)
	if info, err := os.Stat(dir); err == nil {
		if !info.IsDir() {
			return &fs.PathError{Op: "mkdir", Path: dir, Err: syscall.ENOTDIR}
		}
		return nil
	}
	parent := filepath.Dir(dir)
	if parent != dir {
		if err := o.MkdirAll(parent); err != nil {
			return err
		}
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return o.SyncDir(parent)
}

func (osFS) List(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, nil
}

func (osFS) Create(path string) (File, error) {
	return openOS(path, os.O_CREATE|os.O_EXCL|os.O_RDWR)
}

func (osFS) Open(path string, write bool) (File, error) {
	if write {
		return openOS(path, os.O_RDWR)
	}
	return openOS(path, os.O_RDONLY)
}

func (osFS) Rename(from, to string) error { return os.Rename(from, to) }
func (osFS) Link(from, to string) error   { return os.Link(from, to) }
func (osFS) Remove(path string) error     { return os.Remove(path) }

func (osFS) SyncDir(dir string) error { return disk.SyncDir(dir) }

func (osFS) Free(dir string) (int64, error) { return disk.Free(dir) }

func (osFS) Lock(path string) (io.Closer, error) {
	lock, err := filelock.Lock(path)
	if errors.Is(err, filelock.ErrHeld) {
		return nil, ErrLocked
	}
	return lock, err // without locks, two processes could write the same AOF
}

// osFile is an *os.File. Its ReadAt and WriteAt are complete or fail, and they retry after EINTR.
type osFile struct {
	*os.File
	identity fs.FileInfo
}

func openOS(path string, flags int) (File, error) {
	f, err := disk.Open(path, flags)
	if err != nil {
		return nil, err
	}
	identity, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return osFile{f, identity}, nil
}

// isAt reports whether a path leads to this file, and the file has at least so many bytes.
func (f osFile) isAt(path string, size int64) bool {
	info, err := os.Stat(path)
	return err == nil && os.SameFile(info, f.identity) && info.Size() >= size
}

func (f osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

// fillZeros makes the file size bytes long: it writes zeros after its end.
func (f osFile) fillZeros(size int64) error {
	at, err := f.Size()
	for err == nil && at < size {
		n := min(size-at, int64(len(zeros)))
		_, err = f.WriteAt(zeros[:n], at)
		at += n
	}
	return err
}

package memfs

import (
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"

	"github.com/disqo/disqo/aof"
)

// FS is a file system in memory. It is safe for concurrent use.
type FS struct {
	mu    sync.Mutex
	dirs  map[string]bool
	names map[string]*inode // path to file, as programs see it
	locks map[string]bool

	durableNames map[string]*inode // path to file, as it is on the disk
	pending      []change          // the changes from durableNames to names, oldest first

	inodes   int // number of files made so far
	ops      int
	hook     func(Op) error
	capacity int64
	cow      CopyOnWrite
	dead     bool // Kill was called
}

var _ aof.FS = (*FS)(nil)

// New returns an empty file system.
func New() *FS {
	return &FS{
		dirs: map[string]bool{}, names: map[string]*inode{}, durableNames: map[string]*inode{}, locks: map[string]bool{},
	}
}

// checkAlive returns an error after Kill. The caller holds the mutex.
func (f *FS) checkAlive() error {
	if f.dead {
		return fs.ErrClosed
	}
	return nil
}

// pathError adds the operation and the path to err. It returns nil if err is nil.
func pathError(op, path string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: path, Err: err}
}

// do runs an operation under the mutex, after counting it and calling the hook.
func (f *FS) do(kind Kind, path string, operation func() error) error {
	if err := f.begin(Op{Kind: kind, Path: path}); err != nil {
		return pathError(kind.String(), path, err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	newDir := kind == Mkdir && !f.dirs[path]
	if kind == Create || kind == Rename || kind == Link || newDir {
		if err := f.checkRewrite(1); err != nil { // the directory itself needs space
			return pathError(kind.String(), path, err)
		}
	}
	return pathError(kind.String(), path, operation())
}

// MkdirAll makes a directory and its parents, durably.
func (f *FS) MkdirAll(dir string) error {
	dir = filepath.Clean(dir)
	return f.do(Mkdir, dir, func() error {
		for !f.dirs[dir] {
			f.dirs[dir] = true
			dir = filepath.Dir(dir)
		}
		return nil
	})
}

// List returns the names in a directory, sorted.
func (f *FS) List(dir string) ([]string, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	dir = filepath.Clean(dir)
	if err := f.checkDir(dir); err != nil {
		return nil, pathError("list", dir, err)
	}
	var list []string
	for path := range f.names {
		if filepath.Dir(path) == dir {
			list = append(list, filepath.Base(path))
		}
	}
	for path := range f.dirs {
		if filepath.Dir(path) == dir && path != dir {
			list = append(list, filepath.Base(path))
		}
	}
	slices.Sort(list)
	return list, nil
}

// checkDir returns an error if the directory does not exist. The caller holds the mutex.
func (f *FS) checkDir(dir string) error {
	if !f.dirs[dir] {
		return fs.ErrNotExist
	}
	return f.checkAlive()
}

// Create makes an empty file. It fails if the file exists.
func (f *FS) Create(path string) (aof.File, error) {
	path = filepath.Clean(path)
	h := &handle{fs: f, path: path, write: true}
	err := f.do(Create, path, func() error {
		if err := f.checkDir(filepath.Dir(path)); err != nil {
			return err
		}
		if f.names[path] != nil {
			return fs.ErrExist
		}
		h.node = f.createFile(path)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return h, nil
}

// Open opens a file for reading and, if write is set, for writing.
func (f *FS) Open(path string, write bool) (aof.File, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	path = filepath.Clean(path)
	n, err := f.find(path)
	if err != nil {
		return nil, pathError("open", path, err)
	}
	return &handle{fs: f, node: n, path: path, write: write}, nil
}

// find returns the file with this path. The caller holds the mutex.
func (f *FS) find(path string) (*inode, error) {
	if err := f.checkAlive(); err != nil {
		return nil, err
	}
	if n := f.names[path]; n != nil {
		return n, nil
	}
	return nil, fs.ErrNotExist
}

// Lock locks a file, and makes it if it does not exist. It fails with aof.ErrLocked if the file is locked.
func (f *FS) Lock(path string) (io.Closer, error) {
	path = filepath.Clean(path)
	err := f.do(Lock, path, func() error {
		if err := f.checkDir(filepath.Dir(path)); err != nil {
			return err
		}
		if f.locks[path] {
			return aof.ErrLocked
		}
		if f.names[path] == nil {
			f.createFile(path)
		}
		f.locks[path] = true
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &lockHandle{fs: f, path: path}, nil
}

// lockHandle is a lock that was taken.
type lockHandle struct {
	fs   *FS
	path string
	once sync.Once
}

// Close releases the lock.
func (h *lockHandle) Close() error {
	h.once.Do(func() {
		h.fs.mu.Lock()
		defer h.fs.mu.Unlock()
		delete(h.fs.locks, h.path)
	})
	return nil
}

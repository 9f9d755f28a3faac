package memfs

import (
	"errors"
	"fmt"
	"syscall"
)

// Kind is the kind of an operation.
type Kind uint8

// The kinds of operations.
const (
	Create Kind = iota
	Write
	Sync
	Allocate
	Truncate
	Rename
	Remove
	SyncDir
	Mkdir
	Lock
	Link
)

// String returns the name of the kind.
func (k Kind) String() string {
	names := [...]string{"create", "write", "sync", "allocate", "truncate", "rename", "remove", "syncdir", "mkdir", "lock", "link"}
	if int(k) < len(names) {
		return names[k]
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// Op is an operation that changes the file system or makes a change durable.
type Op struct {
	N    int // number of the operation, from 1
	Kind Kind
	Path string // for Rename and Link, the old path
	Off  int64  // for Write, in bytes
	Len  int64  // for Write, the number of bytes; for Allocate and Truncate, the new size
}

// String describes the operation in one line.
func (o Op) String() string {
	return fmt.Sprintf("#%d %s %s %d+%d", o.N, o.Kind, o.Path, o.Off, o.Len)
}

// ShortWrite is an error that a hook returns to make a write incomplete. The first N bytes are written, and
// the caller gets (N, Err). Err may be nil.
type ShortWrite struct {
	N   int
	Err error
}

// Error describes the short write. Callers of the file system never see it.
func (s *ShortWrite) Error() string { return fmt.Sprintf("a write of %d bytes: %v", s.N, s.Err) }

// OnOp sets a function that is called before each operation. It runs in the goroutine of the caller and
// without a lock, so it may clone the file system. If it returns an error, the operation is not done and the
// caller gets the error. ShortWrite is an exception. nil removes the hook. Copies made by Crash, Kill and
// Clone have no hook.
func (f *FS) OnOp(hook func(Op) error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.hook = hook
}

// Ops returns the number of operations so far, including failed ones.
func (f *FS) Ops() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ops
}

// begin counts an operation and calls the hook. The caller does not hold the mutex.
func (f *FS) begin(o Op) error {
	f.mu.Lock()
	f.ops++
	o.N = f.ops
	hook := f.hook
	err := f.checkAlive()
	f.mu.Unlock()
	if hook == nil || err != nil {
		return err
	}
	return hook(o)
}

// SetCapacity limits the disk to n bytes. Operations that need more fail with ENOSPC. 0 means no limit.
// Existing files stay, even if they are larger. A file takes its size in whole sectors until its last name is
// removed.
func (f *FS) SetCapacity(n int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.capacity = n
}

// CopyOnWrite says whether each write needs new space, even over existing data, as on btrfs and ZFS. The
// replaced data is free at once.
type CopyOnWrite uint8

// These values say when a lack of space is reported.
const (
	Never   CopyOnWrite = iota // existing data can always be overwritten
	AtWrite                    // the write fails
	AtSync                     // the write succeeds, and the sync fails
)

// SetCopyOnWrite changes how the disk writes.
func (f *FS) SetCopyOnWrite(c CopyOnWrite) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.cow = c
}

// checkRewrite returns an error if there is no space to write this many sectors again. The caller holds the
// mutex.
func (f *FS) checkRewrite(sectors int) error {
	if f.cow != Never && f.capacity > 0 && f.used()+int64(sectors)*sectorSize > f.capacity {
		return syscall.ENOSPC
	}
	return nil
}

// Used returns how many bytes the files take on the disk.
func (f *FS) Used() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.used()
}

// Free returns how many bytes are left on the disk. Without a capacity, the error is errors.ErrUnsupported.
func (f *FS) Free(string) (int64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.capacity == 0 {
		return 0, errors.ErrUnsupported
	}
	return max(0, f.capacity-f.used()), nil
}

// used returns the bytes that all files occupy, in whole sectors. The caller holds the mutex.
func (f *FS) used() (sum int64) {
	seen := make(map[*inode]bool, len(f.names))
	for _, n := range f.names {
		if !seen[n] {
			seen[n] = true
			sum += int64(sectorCount(n.size)) * sectorSize
		}
	}
	return sum
}

// checkGrowth returns an error if there is no space to make the file size bytes long. The caller holds the
// mutex.
func (f *FS) checkGrowth(n *inode, size int64) error {
	more := int64(sectorCount(size)-sectorCount(n.size)) * sectorSize
	if f.capacity > 0 && more > 0 && f.used()+more > f.capacity {
		return syscall.ENOSPC
	}
	return nil
}

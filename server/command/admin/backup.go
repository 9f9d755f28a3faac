package admin

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/errno"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/persistence"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
)

const (
	backupTimeout = time.Minute // maximum duration of BACKUP
	maxPathBytes  = 4 << 10     // maximum length of the path
)

// BACKUP path
func Backup(s *session.Session, args [][]byte) {
	if n := len(args[1]); n == 0 || n > maxPathBytes {
		s.Errorf("ERR the path has %d bytes: give one of 1 to %d, of a directory that is empty or does not exist", n, maxPathBytes)
		return
	}
	cfg := s.Config.Get()
	path := filepath.Clean(cfg.Path(string(args[1])))
	ctx, cancel := context.WithTimeout(s.Ending(), backupTimeout)
	defer cancel()
	began := time.Now()
	made, err := s.Node.AOF.Backup(ctx, path)
	if err != nil {
		s.Log.Warn("a backup was not made; no job is lost: fix the error and repeat BACKUP", "path", path, "error", err, "client", s.Client.Addr)
		s.Fail(backupError(err, resp.Echo([]byte(path)), cfg.AOFDir()))
		return
	}
	s.Log.Info("a backup was made", "path", path, "segments", made.Segments, "bytes", made.Bytes,
		"took", time.Since(began), "client", s.Client.Addr)
	r := &s.Reply
	r.Map(3)
	r.BulkString("path")
	r.BulkString(path)
	r.BulkString("segments")
	r.Int(int64(made.Segments))
	r.BulkString("bytes")
	r.Int(made.Bytes)
}

// backupError returns the error for a failed backup. It tells the user what to do. path is the target, and dir is the
// directory of the AOF.
func backupError(err error, path, dir string) error {
	isAny := func(reasons ...error) bool {
		for _, r := range reasons {
			if errors.Is(err, r) {
				return true
			}
		}
		return false
	}
	text := ""
	switch full := (*aof.FullError)(nil); {
	case isAny(persistence.ErrOff, aof.ErrClosed):
		text = "appendonly is no, so there is nothing to back up: CONFIG SET appendonly yes, and try again when aof_state of INFO is on"
	case isAny(aof.ErrUnfinished):
		text = "the append-only file is still being written: try again when aof_state of INFO is on"
	case persistence.IsChanged(err):
		text = err.Error() + ", so the append-only file is written again: try again in a moment"
	case isAny(aof.ErrBackup):
		text = "a BACKUP is under way: try again when it was answered"
	case isAny(aof.ErrNotEmpty):
		text = path + " exists and is not empty: give another path, of a directory that is empty or does not exist"
	case isAny(context.DeadlineExceeded):
		text = fmt.Sprintf("the backup was given up after %v: see whether the disk is busy, and try again", backupTimeout)
	case isAny(context.Canceled):
		text = "the backup was given up, as the node is stopping"
	case errors.As(err, &full):
		text = "the disk of the append-only file is full: make room there, and try again (" + full.Error() + ")"
	case errno.Is(err, syscall.ENOSPC, syscall.EDQUOT):
		text = "there is no room for " + path + ": make some there, and try again"
	case errno.Is(err, syscall.EXDEV):
		text = fmt.Sprintf("%s is not on the same file system as %s, and a backup is made of hard links: "+
			"give a path on that one, and copy the directory from there", path, dir)
	case errors.As(err, new(*os.LinkError)):
		text = fmt.Sprintf("%s cannot have hard links to the files in %s (%v): give a path in a directory where it can, or stop the node and copy its directory",
			path, dir, reason(err))
	case isAny(fs.ErrPermission, fs.ErrNotExist, fs.ErrInvalid),
		errno.Is(err, syscall.ENOTDIR, syscall.EINVAL, syscall.ENAMETOOLONG, syscall.ELOOP, syscall.EROFS):
		text = fmt.Sprintf("%s cannot be made (%v): give a path in a directory that the broker's user may write to", path, reason(err))
	default:
		return err
	}
	return fault.Reply("ERR " + text)
}

// reason returns the error of the operating system, without the path.
func reason(err error) error {
	if call, ok := errors.AsType[syscall.Errno](err); ok {
		return call
	}
	return err
}

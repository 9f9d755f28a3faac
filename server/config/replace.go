package config

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/disqo/disqo/aof/disk"
)

// newFileMode is for a file that was removed since the start. The file may contain a password, so only the owner may
// read it.
const newFileMode fs.FileMode = 0o600

// ReplaceFile replaces the contents of a file. After a crash, the file has either the old or the new contents.
//
// Normally it writes a temporary file in the same directory and renames it. That does not work if the file is a mount
// point, if the directory is read-only, or if the owner would change. Then it writes the file in place.
//
// The mode of the file and symbolic links are kept. The file must be a regular file.
func ReplaceFile(file string, data []byte) error {
	file, info, err := resolveLinks(file)
	if err != nil {
		return err
	}
	tmp, owned, err := writeBeside(file, info, data)
	if err == nil {
		defer os.Remove(tmp) // fails if the file was renamed
		if owned && os.Rename(tmp, file) == nil {
			return disk.SyncDir(filepath.Dir(file))
		}
	}
	if info == nil {
		return err
	}
	inPlace := writeInPlace(file, data)
	if inPlace != nil && err == nil && !owned && os.Rename(tmp, file) == nil {
		return disk.SyncDir(filepath.Dir(file)) // the file belongs to another user, but the directory is writable
	}
	return inPlace
}

// resolveLinks follows symbolic links. It returns the file to replace and its info, which is nil if the file does not
// exist.
func resolveLinks(file string) (string, fs.FileInfo, error) {
	target, err := filepath.EvalSymlinks(file)
	if errors.Is(err, fs.ErrNotExist) {
		link, err := os.Readlink(file)
		if err != nil {
			return file, nil, nil
		}
		if !filepath.IsAbs(link) {
			link = filepath.Join(filepath.Dir(file), link)
		}
		return resolveLinks(link)
	}
	if err != nil {
		return "", nil, err
	}
	info, err := os.Stat(target)
	if err != nil {
		return "", nil, err
	}
	if !info.Mode().IsRegular() {
		return "", nil, fmt.Errorf("%s is not a regular file", target)
	}
	return target, info, nil
}

// writeBeside writes a temporary file in the directory of file. owned reports whether it has the same owner as file. If
// there is no error, the caller must remove the temporary file.
func writeBeside(file string, info fs.FileInfo, data []byte) (name string, owned bool, err error) {
	tmp, err := os.CreateTemp(filepath.Dir(file), "."+filepath.Base(file)+".tmp-*")
	if err != nil {
		return "", false, err
	}
	mode := newFileMode
	owned = true
	if info != nil {
		mode = info.Mode().Perm()
		owned = keepOwner(tmp, info) == nil
	}
	_, err = tmp.Write(data)
	if err = errors.Join(err, tmp.Chmod(mode), tmp.Sync(), tmp.Close()); err != nil {
		_ = os.Remove(tmp.Name())
	}
	return tmp.Name(), owned, err
}

// writeInPlace first appends the new contents to the old ones:
//
//	old contents | newlines | updateHead | new contents | updateTail | checksum
//
// When that is on disk, it overwrites the old contents with the new ones, and then truncates the file. After a crash at
// any moment, recoverUpdate returns either the old or the new contents.
const (
	updateHead = "\n# CONFIG REWRITE was interrupted. The new file is below, and is in force if it is whole:\n"
	updateTail = "\n# The end of the new file. Its checksum: "
)

func checksum(data []byte) string { return fmt.Sprintf("%08x\n", crc32.ChecksumIEEE(data)) }

// updateRecord returns what to append to a file of this size before it is overwritten with data.
func updateRecord(size int, data []byte) []byte {
	newlines := bytes.Repeat([]byte("\n"), max(0, len(data)-size))
	return fmt.Appendf(newlines, "%s%s%s%s", updateHead, data, updateTail, checksum(data))
}

// recoverUpdate returns the contents of a file. If an update was interrupted and the new contents are complete, it
// returns those.
func recoverUpdate(raw []byte) []byte {
	before, update, found := bytes.CutLast(raw, []byte(updateHead))
	if !found {
		return raw
	}
	data, sum, _ := bytes.Cut(update, []byte(updateTail))
	if bytes.HasPrefix(sum, []byte(checksum(data))) { // another interrupted update may follow
		return data
	}
	return recoverUpdate(before)
}

// writeInPlace overwrites a file that cannot be replaced by a rename.
func writeInPlace(file string, data []byte) error {
	f, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	more := updateRecord(int(info.Size()), data)
	if info.Size()+int64(len(more)) > fileBytesMax {
		return fmt.Errorf("%s cannot be replaced, and is too long to be written in place", file)
	}
	_, err = f.WriteAt(more, info.Size())
	if err = errors.Join(err, f.Sync()); err != nil {
		return errors.Join(err, f.Truncate(info.Size()))
	}
	if _, err = f.WriteAt(data, 0); err != nil {
		return err
	}
	if err = f.Sync(); err != nil {
		return err
	}
	return errors.Join(f.Truncate(int64(len(data))), f.Sync())
}

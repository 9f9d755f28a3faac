package aof

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
)

// expectedName is an empty file that says that there is a complete AOF. It lies beside the directory of the AOF, so it
// stays if that is removed.
const expectedName = "aof-expected"

func expectedPath(dir string) string { return join(filepath.Dir(filepath.Clean(dir)), expectedName) }

// Expected reports whether dir should have an AOF: see SetExpected.
func Expected(fsys FS, dir string) bool {
	f, err := fsys.Open(expectedPath(dir), false)
	if err == nil {
		_ = f.Close() // nothing was written
	}
	return err == nil
}

// SetExpected records durably whether dir should have an AOF. The owner sets it when the AOF is complete, and clears it
// before Off. While it is set, segments without a complete AOF are corrupt.
func SetExpected(fsys FS, dir string, expected bool) error {
	path := expectedPath(dir)
	switch {
	case Expected(fsys, dir) == expected:
		return nil
	case !expected:
		return removeFiles(fsys, filepath.Dir(path), []string{expectedName})
	}
	f, err := fsys.Create(path)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("aof: making %s: %w", path, err)
	}
	return errors.Join(f.Close(), syncDir(fsys, filepath.Dir(path)))
}

// Limits of the search for segments in other directories.
const (
	searchDepth = 2   // levels of subdirectories
	searchNames = 256 // entries of a directory that are tried as subdirectories
)

// Below returns the subdirectories of dir that have segments. It leaves out those that Repair or KeepOld have made, and
// those that cannot be read.
func Below(fsys FS, dir string) []string { return below(fsys, dir, searchDepth) }

func below(fsys FS, dir string, depth int) (found []string) {
	if depth == 0 {
		return nil
	}
	names, _ := fsys.List(dir)
	tried := 0
	for _, name := range names {
		if _, isSegment := parseName(name); isSegment || strings.HasPrefix(name, asidePrefix) {
			continue
		}
		tried++
		if tried > searchNames {
			break
		}
		sub := join(dir, name)
		if has, err := Present(fsys, sub); has {
			found = append(found, sub)
		} else if err == nil {
			found = append(found, below(fsys, sub, depth-1)...)
		}
	}
	return found
}

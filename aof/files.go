package aof

import (
	"fmt"
	"path/filepath"
)

// removeFiles removes files in the given order and then syncs the directory. It does nothing if there are no
// names.
func removeFiles(fs FS, dir string, names []string) error {
	if len(names) == 0 {
		return nil
	}
	for _, name := range names {
		if err := fs.Remove(join(dir, name)); err != nil && !isNotExist(err) {
			return fmt.Errorf("aof: removing %s: %w", join(dir, name), err)
		}
	}
	return syncDir(fs, dir)
}

// syncDir makes the entries of a directory durable.
func syncDir(fs FS, dir string) error {
	if err := fs.SyncDir(dir); err != nil {
		return fmt.Errorf("aof: syncing %s: %w", dir, err)
	}
	return nil
}

// removeAll removes every segment in a directory. The file called last says that the AOF is empty, so it is
// removed after the others are durably gone. The sync is necessary even if there are no others: a process
// that was killed may have removed them without a sync.
func removeAll(fs FS, dir, last string) error {
	names, err := segmentNames(fs, dir)
	if err != nil {
		return err
	}
	others := names[:0]
	for _, name := range names {
		if name != last {
			others = append(others, name)
		}
	}
	if err := removeFiles(fs, dir, others); err != nil || last == "" {
		return err
	}
	if len(others) == 0 {
		if err := syncDir(fs, dir); err != nil {
			return err
		}
	}
	return removeFiles(fs, dir, []string{last})
}

// Present reports whether a directory has segments, valid or not. It returns false if the directory does not
// exist.
func Present(fs FS, dir string) (bool, error) {
	names, err := segmentNames(fs, dir)
	if isNotExist(err) {
		return false, nil
	}
	return len(names) > 0, err
}

// segmentNames returns the file names of the segments in a directory, sorted.
func segmentNames(fs FS, dir string) ([]string, error) {
	all, err := fs.List(dir)
	if err != nil {
		return nil, fmt.Errorf("aof: reading %s: %w", dir, err)
	}
	var names []string
	for _, name := range all {
		if _, ok := parseName(name); ok {
			names = append(names, name)
		}
	}
	return names, nil
}

func join(dir, name string) string { return filepath.Join(dir, name) }

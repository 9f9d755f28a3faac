package aof

import (
	"math/bits"
	"path/filepath"
)

const (
	// segmentsPerDisk is how many segments must fit the space of an AOF. The head, the spares and the garbage take up to five.
	segmentsPerDisk = 16
	minFitted       = 1 << 20 // smaller segments would hold too few large records
)

// FitSegmentSize returns the size of segments for an AOF in dir, which need not exist yet. It is limit, or less on a small disk.
// It is not below the size of a segment that exists, because the space that a full AOF keeps would not suffice to reclaim that one.
func FitSegmentSize(fs FS, dir string, limit int64) int64 {
	free, err := fs.Free(dir)
	if isNotExist(err) {
		free, err = fs.Free(filepath.Dir(dir))
	}
	if err != nil { // this system cannot tell
		return limit
	}
	var used, largest int64
	names, _ := segmentNames(fs, dir) // Open and Begin report errors
	for _, name := range names {
		size := fileSize(fs, join(dir, name))
		used += size
		largest = max(largest, size)
	}
	share := max(minFitted, (free+used)/segmentsPerDisk)
	rounded := int64(1) << (bits.Len64(uint64(share)) - 1) // so that most restarts find the same size
	return min(limit, max(rounded, largest))
}

// fileSize returns 0 if the file cannot be read.
func fileSize(fs FS, path string) int64 {
	f, err := fs.Open(path, false)
	if err != nil {
		return 0
	}
	defer func() { _ = f.Close() }()
	size, _ := f.Size()
	return size
}

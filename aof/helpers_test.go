package aof_test

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/aof"
)

// maxWait is how long tests wait for goroutines. pollEvery is how often they check.
const (
	maxWait   = 30 * time.Second
	pollEvery = time.Millisecond
)

// options returns the options of most tests: small segments in a new directory.
func options(t testing.TB) aof.Options {
	return aof.Options{Dir: filepath.Join(t.TempDir(), "log"), SegmentSize: 4096}
}

// put reserves and appends one record.
func put(t testing.TB, l *aof.Log, rec string) aof.Pos {
	t.Helper()
	at, err := tryPut(l, rec)
	require.NoError(t, err)
	return at
}

// tryPut is put for a log that may be full or may have failed.
func tryPut(l *aof.Log, rec string) (aof.Pos, error) {
	n := len(rec) + aof.RecordOverhead
	if err := l.Reserve(n, aof.Ordinary, time.Minute); err != nil {
		return 0, err
	}
	return l.Append([]byte(rec), []int{len(rec)}, n), nil
}

// commit appends records and commits each one.
func commit(t testing.TB, l *aof.Log, recs ...string) {
	t.Helper()
	for _, rec := range recs {
		require.NoError(t, l.Commit(put(t, l, rec)))
	}
}

// collect returns a visitor that copies the records to dst.
func collect(dst *[]string) func(*aof.Batch) error {
	return func(b *aof.Batch) error {
		for rec := range b.Records {
			*dst = append(*dst, string(rec))
		}
		return nil
	}
}

// open opens a log and returns it with its records.
func open(t testing.TB, o aof.Options) (*aof.Log, *aof.Report, []string) {
	t.Helper()
	var got []string
	l, r, err := aof.Open(o, collect(&got))
	require.NoError(t, err)
	t.Cleanup(l.Abandon)
	return l, r, got
}

// scan reads a log and returns its records.
func scan(t testing.TB, dir string) (*aof.Report, []string) {
	t.Helper()
	var got []string
	r, err := aof.Scan(aof.OS(), dir, collect(&got))
	require.NoError(t, err)
	return r, got
}

// testRecords returns n different records of about 200 bytes.
func testRecords(prefix string, n int) []string {
	recs := make([]string, n)
	for i := range recs {
		recs[i] = fmt.Sprintf("%s %d %0*d", prefix, i, 100+i*37%150, i)
	}
	return recs
}

// segmentFiles returns the file names of the segments in a directory.
func segmentFiles(t testing.TB, dir string) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "*.aof"))
	require.NoError(t, err)
	for i, p := range paths {
		paths[i] = filepath.Base(p)
	}
	return paths
}

// Package wiretest pins what nodes send to each other. Released versions read those bytes, and a round trip through
// today's code cannot show that they have changed.
//
// Each package keeps its pins in testdata/pinned.txt, one "name: value" on a line. The test flag -pin adds missing
// lines, and never changes one. So an extension of a message gets a new example, and the old ones stay.
package wiretest

import (
	"encoding/hex"
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const path = "testdata/pinned.txt"

var (
	addMissing = flag.Bool("pin", false, "add missing lines to "+path)
	fileMu     sync.Mutex
)

// Text fails the test unless value is what is pinned under name.
func Text(t testing.TB, name, value string) {
	t.Helper()
	fileMu.Lock()
	defer fileMu.Unlock()
	file, err := os.ReadFile(path)
	if !os.IsNotExist(err) {
		require.NoError(t, err)
	}
	lines := slices.Collect(strings.Lines(string(file)))
	for _, line := range lines {
		if pinned, found := strings.CutPrefix(line, name+": "); found {
			assert.Equal(t, strings.TrimRight(pinned, "\r\n"), value, "%s has changed, but released nodes rely on it", name)
			return
		}
	}
	if !*addMissing {
		t.Errorf("%s is not pinned; make sure that released nodes ignore it or never get it, then run this test with -pin", name)
		return
	}
	lines = append(lines, name+": "+value+"\n")
	slices.Sort(lines)
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(strings.Join(lines, "")), 0o644))
}

// Bytes is Text for binary data.
func Bytes(t testing.TB, name string, data []byte) {
	t.Helper()
	Text(t, name, hex.EncodeToString(data))
}

// Message pins data, the encoding of m, and checks that decode turns it into m again.
func Message[M any](t testing.TB, name string, m M, data []byte, decode func([]byte) (M, error)) {
	t.Helper()
	Bytes(t, name, data)
	got, err := decode(data)
	require.NoError(t, err, name)
	assert.Equal(t, m, got, name)
}

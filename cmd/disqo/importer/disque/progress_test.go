package disque

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cmd/disqo/importer/disqueaof"
)

func TestProgressFile(t *testing.T) {
	t.Parallel()
	job := func(n byte, retry uint32) *disqueaof.Job {
		return &disqueaof.Job{ID: disqueaof.ID(bytes.Repeat([]byte{n}, disqueaof.IDLen)), Retry: retry}
	}
	id := strings.Repeat("n", disqueaof.IDLen)
	path := filepath.Join(t.TempDir(), "ledger")
	l, err := openProgressFile(path, false)
	require.NoError(t, err)
	require.NoError(t, l.begin([]*disqueaof.Job{job('a', 0), job('b', 1), job('c', 0), job('d', 0)}))
	l.note(job('a', 0), id)
	l.note(job('c', 0), "-")
	require.NoError(t, l.close())
	text, err := os.ReadFile(path)
	require.NoError(t, err)

	// The last line can be incomplete after a power failure.
	require.NoError(t, os.WriteFile(path, append(text, id[:7]...), 0o600))
	want := map[disqueaof.ID]bool{job('a', 0).ID: true, job('d', 0).ID: false}
	for range 2 {
		l, err = openProgressFile(path, true)
		require.NoError(t, err)
		require.Equal(t, want, l.past)
		l.note(job('b', 1), id)
		require.NoError(t, l.close())
		want[job('b', 1).ID] = true
	}

	for _, wrong := range []string{"\n", "a b\n", id + "\n", id + " ab\n", id + " ? \n", strings.Repeat("x", 9999)} {
		require.NoError(t, os.WriteFile(path, []byte(string(text)+wrong), 0o600))
		_, err = openProgressFile(path, true)
		require.ErrorContains(t, err, "is none of a --progress file", "%q", wrong)
	}
	_, err = openProgressFile(path+"2", true)
	require.ErrorContains(t, err, "--resume goes on with what a --progress file says")
	_, err = openProgressFile(filepath.Join(path, "x"), false)
	require.ErrorContains(t, err, "see --progress")
}

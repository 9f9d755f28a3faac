package wire

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The file has the examples with a job as version 0.4 sends them.
func TestMessagesWithoutAJobKindMeanTheSame(t *testing.T) {
	t.Parallel()
	var want []any
	for _, m := range examples() {
		e := Wrap(m)
		e.Token = 37
		want = append(want, e)
	}
	lines, err := os.ReadFile("testdata/without_job_kinds.txt")
	require.NoError(t, err)
	require.NotEmpty(t, lines)
	for line := range strings.Lines(string(lines)) {
		var kind Kind
		var data []byte
		_, err := fmt.Sscanf(line, "%s %d %x", new(string), &kind, &data)
		require.NoError(t, err)
		got, err := Decode(kind, data, node{})
		require.NoError(t, err)
		require.Contains(t, want, got)
	}
}

package archive

import (
	"io"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// endless repeats a byte.
type endless byte

func (c endless) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = byte(c)
	}
	return len(p), nil
}

// It is not parallel, because it counts the allocations of the process.
func TestLongDamagedLinesStayOutOfMemory(t *testing.T) {
	const size = 16 << 20
	for _, test := range []struct {
		start string
		rest  endless
		want  string
	}{
		{"", 0, "expected a JSON object"},
		{"", ' ', "longer than any record"},
		{`{"body":"`, 0, "has the byte 0x00"},
		{`{"body":"`, 'x', "cut short"},
		{`{"queue":"`, 'x', "longer than any record"},
		{`{"retry":`, '9', "longer than any record"},
		{`{}`, '{', "goes on after its record"},
	} {
		in := io.MultiReader(strings.NewReader(header+test.start), io.LimitReader(test.rest, size))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := Open(t.Context(), []string{"-"}, Options{Stdin: in})
		runtime.ReadMemStats(&after)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(size/4))
		require.ErrorContains(t, err, "line 2: ")
		require.ErrorContains(t, err, test.want)
	}
}

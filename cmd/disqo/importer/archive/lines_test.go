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
		end   string
		want  string
	}{
		{"", 0, "", "expected a JSON object"},
		{"", ' ', "", "longer than any record"},
		{`{"body":"`, 0, "", "has the byte 0x00"},
		{`{"body":"`, 'x', "", "cut short"},
		{`{"queue":"`, 'x', "", "longer than any record"},
		{`{"retry":`, '9', "", "longer than any record"},
		{`{}`, '{', "", "goes on after its record"},
		{`{"type":"job","body":"`, 'x', `"}`, `"id" is missing`},
		{byteOrderMark + `{"body_base64":"`, 'x', `","type":"job"}`, `"id" is missing`},
	} {
		in := io.MultiReader(strings.NewReader(header+test.start), io.LimitReader(test.rest, size), strings.NewReader(test.end))
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := Open(t.Context(), []string{"-"}, Options{Stdin: in})
		runtime.ReadMemStats(&after)
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(size/4))
		require.ErrorContains(t, err, "line 2: ")
		require.ErrorContains(t, err, test.want)
	}
}

func TestLongBodiesAreReadWhole(t *testing.T) {
	t.Parallel()
	text := strings.Repeat("eHh4", bufferSize)
	plain := jobLine(1, text)
	for line, size := range map[string]int{
		byteOrderMark + plain:                                len(text),
		strings.Replace(plain, `"body"`, `"body_base64"`, 1): len(text) / 4 * 3,
	} {
		all, _ := load(t, Options{}, save(t, exportAt(1, line)))
		require.Len(t, all[0].Body, size)
	}
}

package report

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// On a terminal, the meter redraws a bar and removes it at the end. In a file, it writes some lines.
func TestMeter(t *testing.T) {
	t.Parallel()
	at := time.Unix(1, 0)
	shows := func(bar bool) string {
		var out strings.Builder
		m := newMeter("import-disque", &out, func() time.Time { return at })
		m.bar = bar
		for i := range int64(4) {
			m.next = at
			m.show(i*50, 150, "read")
			m.show(i*50+1, 150, "too soon")
			at = at.Add(barEvery / 2)
			m.show(i*50+2, 150, "too soon")
		}
		m.show(1, 0, "too soon")
		m.end()
		return out.String()
	}
	require.Equal(t, "disqo: import-disque: 0% read\ndisqo: import-disque: 33% read\ndisqo: import-disque: 67% read\ndisqo: import-disque: 100% read\n", shows(false))
	const half = ".............................."
	require.Equal(t, "\r\x1b[K["+half+"]   0% read\r\x1b[K[##########"+half[10:]+"]  33% read"+
		"\r\x1b[K[####################"+half[20:]+"]  67% read\r\x1b[K["+strings.Repeat("#", 30)+"] 100% read\r\x1b[K", shows(true))
}

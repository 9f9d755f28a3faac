package dump

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

// rewritten returns a line as encoding/json writes it: with sorted fields, spaces and other escapes.
func rewritten(t *testing.T, line []byte) []byte {
	var fields map[string]any
	require.NoError(t, json.Unmarshal(line, &fields))
	other, err := json.MarshalIndent(fields, "", "\t")
	require.NoError(t, err)
	return bytes.ReplaceAll(other, []byte("\n"), []byte(" "))
}

// Parse accepts only JSON, and what it accepts survives Append and another program's spelling.
func FuzzParse(f *testing.F) {
	for _, r := range samples() {
		f.Add(r.Append(nil))
	}
	f.Add([]byte(` { "\u0074ype" : "pause", "queue":"\ud83d\ude00\/\b", "db":null }` + "\r\n"))
	f.Fuzz(func(t *testing.T, line []byte) {
		var r Record
		if r.Parse(line) != nil {
			return
		}
		require.True(t, json.Valid(line))
		written := r.Append(nil)
		require.NoError(t, r.Parse(rewritten(t, written)))
		require.Equal(t, string(written), string(r.Append(nil)))
	})
}

// Any bytes survive as a body. As the inside of a string, they mean what they mean to encoding/json.
func FuzzText(f *testing.F) {
	for _, text := range []string{"", "\xff\x00", `\ud83d\ude00 \u00e9\f`, "1234567\"<\u2028\x1f\x7f\\"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		r := plainJob()
		r.Body = text
		require.NoError(t, r.Parse(rewritten(t, r.Append(nil))))
		require.Equal(t, string(text), string(r.Body))

		var want string
		quoted := `"` + string(text) + `"`
		if json.Unmarshal([]byte(quoted), &want) == nil && r.Parse([]byte(`{"type":"pause","queue":`+quoted+`}`)) == nil {
			require.Equal(t, want, string(r.Queue))
		}
	})
}

package dump

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEscapesDoNotMultiplyALargeBody(t *testing.T) {
	for part, field := range map[string]string{"\x01": `"body_base64":`, `{"name":"a value"}`: `"body":`} {
		body := bytes.Repeat([]byte(part), 100_000)
		r := Record{Type: Job, Queue: []byte("q"), ID: idFor("q"), State: Queued, Retry: 1, Body: body}
		line := r.Append(nil)
		require.True(t, bytes.Contains(line, []byte(field)), part)
		require.NoError(t, r.Parse(line))
		require.Equal(t, body, r.Body)
	}
}

func TestZerosInARowAreBinary(t *testing.T) {
	for body, field := range map[string]string{"\x00\x00\x07": `"body_base64":`, "\x00*\x00name": `"body":`} {
		r := Record{Type: Job, Queue: []byte("q"), ID: idFor("q"), State: Queued, Retry: 1, Body: []byte(body)}
		require.Contains(t, string(r.Append(nil)), field)
	}
}

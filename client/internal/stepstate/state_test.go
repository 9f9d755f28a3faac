package stepstate

import (
	"encoding/json"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func TestEntriesSurviveTheBody(t *testing.T) {
	when := time.UnixMilli(1799000000_250)
	for _, e := range []Entry{
		{Kind: Step, Value: json.RawMessage("null")},
		{Kind: Cursor, Value: json.RawMessage(`{"id":1.10}`)},
		{Kind: Sleep, Until: when},
		{Kind: Sleep, Until: time.UnixMilli(-1500)},
		{Kind: Batch, ID: "D-1+/", Total: 3, Since: when, Yield: true},
		{Kind: Batch, ID: "D-1+/", Total: 3, Since: when, Value: json.RawMessage(`{"total":3}`)},
	} {
		var s State
		s.Put("a", e)
		read, err := Parse(Frame{}.With(&s))
		require.NoError(t, err)
		got, err := read.Get("a")
		require.NoError(t, err)
		require.Equal(t, e, got)
	}
}

func TestTextOfName(t *testing.T) {
	require.Equal(t, `"<é&>\"\n\u2028":1`, string(newMember("<é&>\"\n\u2028", []byte("1")).text))
}

// In any body that can be read, Put changes one entry, undo takes that back, and Size is exact.
func FuzzPut(f *testing.F) {
	f.Add(`{}`, "a")
	f.Add(`{"steps":null,"Steps":1}`, "\"\n<")
	f.Add(`{"steps":1, "x" : [ 1e400 ] ,"st\u0065ps":{ "a":1 , "b":{"value":2},"a":{"until":1}}}`, "a")
	f.Add(`{"steps":{"\ud800":{"value":1}}}`, "é")
	f.Fuzz(func(t *testing.T, body, name string) {
		s, err := Parse([]byte(body))
		if err != nil || !utf8.ValidString(name) {
			return
		}
		frame, err := FrameOf([]byte(body))
		require.NoError(t, err)
		before := frame.With(s)
		e := Entry{Kind: Step, Value: json.RawMessage("7")}
		undo := s.Put(name, e)
		require.True(t, json.Valid(frame.With(s)))
		require.Len(t, objectOf(s.entries), s.Size())
		read, err := Parse(frame.With(s))
		require.NoError(t, err)
		got, err := read.Get(name)
		require.NoError(t, err)
		require.Equal(t, e, got)
		undo()
		require.Equal(t, before, frame.With(s))
		require.Len(t, objectOf(s.entries), s.Size())
	})
}

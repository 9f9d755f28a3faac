package wire

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
)

// bundleOf returns a bundle of those messages that can be in one, and how they arrive alone.
func bundleOf(t testing.TB, messages []Message) (b Bundle, alone []Envelope) {
	for _, m := range messages {
		if data, kind := Append(nil, m, node{37}); MayBundle(kind, data) {
			e, err := Decode(kind, data, node{})
			require.NoError(t, err)
			alone = append(alone, e)
			require.Equal(t, len(alone) == bundleMessages, b.Add(kind, data))
		}
	}
	return b, alone
}

func TestBundledMessagesArriveAsSent(t *testing.T) {
	t.Parallel()
	b, alone := bundleOf(t, append(examples(), examples()...))
	require.Greater(t, len(alone), 20)
	got, err := DecodeBundle(b.Buf, node{})
	require.NoError(t, err)
	require.Equal(t, alone, got)
}

func TestBundleHasOnlyIDsOfSimilarMessages(t *testing.T) {
	t.Parallel()
	var messages []Message
	for i := range bundleMessages {
		messages = append(messages, &Queued{ID: jobid.ID{1, byte(i)}, Node: 2, Number: 3, Left: 4})
	}
	b, alone := bundleOf(t, messages)
	require.Less(t, len(b.Buf), 26*bundleMessages)
	got, err := DecodeBundle(b.Buf, node{})
	require.NoError(t, err)
	require.Equal(t, alone, got)

	repeat := append([]byte{0}, make([]byte, len(jobid.ID{}))...)
	ack, _ := Append(nil, &GotAck{}, node{})
	for name, bad := range map[string][]byte{
		"too many":         append(b.Buf, repeat...),
		"empty":            nil,
		"cut off":          b.Buf[:len(b.Buf)-1],
		"repeats nothing":  repeat,
		"a kind that acts": append([]byte{byte(KindGotAck), byte(len(ack)), 0}, ack...),
	} {
		_, err := DecodeBundle(bad, node{})
		require.ErrorIs(t, err, ErrCorrupt, name)
	}
}

func FuzzDecodeBundle(f *testing.F) {
	b, _ := bundleOf(f, examples())
	f.Add(b.Buf)
	f.Fuzz(func(t *testing.T, data []byte) {
		messages, err := DecodeBundle(data, node{})
		if err != nil {
			require.ErrorIs(t, err, ErrCorrupt)
		}
		require.LessOrEqual(t, len(messages), bundleMessages)
	})
}

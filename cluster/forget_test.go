package cluster

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestForgottenByMost(t *testing.T) {
	t.Parallel()
	forgot, keeps, dead := &peer{forgotEpoch: 1}, &peer{alive: true}, &peer{}
	require.True(t, peerTable{"a": forgot, "b": dead}.mostHaveForgotten())
	require.True(t, peerTable{"a": forgot, "b": forgot, "c": keeps}.mostHaveForgotten())
	require.False(t, peerTable{"a": forgot, "b": keeps}.mostHaveForgotten())
	require.False(t, peerTable{"a": {forgotEpoch: 1, hidden: true}}.mostHaveForgotten(), "they have forgotten each other")
}

func TestTombstonesAreBounded(t *testing.T) {
	t.Parallel()
	r := peerTable{}
	for i := range int64(tombstonesMax + 1) {
		r.hide(newID(), false, 1, time.UnixMilli(i))
	}
	r.trimTombstones()
	list := r.tombstones()
	require.Len(t, list, tombstonesMax)
	require.EqualValues(t, 1, list[tombstonesMax-1].at, "the oldest one is dropped")

	m := message{kind: msgForgotten, nonce: tombstonesPerMessage, id: newID(), meta: meta{low: 1, high: 1}, tombstones: list[:tombstonesPerMessage]}
	require.Less(t, len(m.encode()), userBytesMax-512, "the largest meta fits too")
	m.nonce = 1 << 63
	_, err := decodeMessage(m.encode())
	require.ErrorIs(t, err, errMeta)
}

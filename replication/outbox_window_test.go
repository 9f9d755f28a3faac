package replication

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/unit"
)

// slowReader sends bulk while mayPost is true, to a peer that reads so many bytes in each millisecond. It returns how many bytes
// were read, and the most that were unread. The network takes any amount at once.
func slowReader(t *testing.T, perMs, ms int, mayPost func(*outbox) bool) (read, maxUnread int) {
	now := unit.Millis(1)
	o := newOutbox(defaultOutboxBytes, func() unit.Millis { return now })
	bulk := AppendFrame(nil, FirstType, func(dst []byte) []byte { return append(dst, make([]byte, 10_000)...) })
	var network []byte
	for credit := 0; now < unit.Millis(ms); now += 10 {
		for mayPost(o) {
			require.True(t, o.post(bulk, nil))
		}
		if o.size() > 0 {
			for out, _ := o.take(); !out.empty(); o.sent(&out) {
				network = append(network, out.head()...)
			}
		}
		maxUnread = max(maxUnread, len(network))
		for credit += 10 * perMs; len(network) > 0 && credit > 0; {
			size := len(bulk)
			if network[FrameOverhead-1] == typePing {
				size = FrameOverhead + pingSize
				o.noteReceipt(int64(binary.LittleEndian.Uint64(network[FrameOverhead:]) &^ receiptFlag))
			}
			network = network[size:]
			credit -= size
			read += size
		}
	}
	return read, maxUnread
}

// Bulk uses the whole bandwidth of a link, but delays other frames by less than a second.
func TestWindowFollowsThePeer(t *testing.T) {
	t.Parallel()
	for _, perMs := range []int{200, 1000, 10_000} {
		read, unread := slowReader(t, perMs, 5000, func(o *outbox) bool { return o.room() > 0 })
		require.Greater(t, read, perMs*4500)
		require.Less(t, unread, perMs*1000)
	}
}

func TestBulkThatPausesAtADelayHardlyDelaysOtherFrames(t *testing.T) {
	t.Parallel()
	const perMs = 10_000
	read, unread := slowReader(t, perMs, 5000, func(o *outbox) bool { return o.room() > 0 && !o.isDelayed() })
	require.Greater(t, read, perMs*4500)
	require.Less(t, unread, perMs*110)
}

func TestNoReceiptsWithoutBulk(t *testing.T) {
	t.Parallel()
	now := unit.Millis(1)
	o := newOutbox(defaultOutboxBytes, func() unit.Millis { return now })
	frame := AppendFrame(nil, FirstType, func(dst []byte) []byte { return append(dst, make([]byte, receiptEvery*3/4)...) })
	added := func() int {
		before := o.size()
		require.True(t, o.post(frame, nil))
		require.True(t, o.post(frame, nil))
		return int(o.size()-before) - len(frame)
	}
	require.Equal(t, len(frame), added())
	o.room()
	require.Greater(t, added(), len(frame))
	now += windowIdle + 1
	require.Equal(t, len(frame), added())
}

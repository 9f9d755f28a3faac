package replication

import (
	"encoding/binary"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/wire/wiretest"
)

func TestPinnedHandshake(t *testing.T) {
	t.Parallel()
	for name, h := range map[string]Hello{
		"hello": {
			ID: nodeID(1), Cluster: "cluster", Host: "host", Port: 2, BusPort: 3, Versions: [2]uint8{4, 5}, Session: 6, Boot: 7, Kinds: 8,
			To: nodeID(9),
		},
		"hello of a leaving node": {ID: nodeID(1), Leaving: true},
	} {
		wiretest.Message(t, name, h, appendHelloFrame(nil, &h), func(b []byte) (Hello, error) { return parseHello(b[FrameOverhead:]) })
	}
	wiretest.Bytes(t, "close", appendCloseFrame(nil, "why"))
	wiretest.Bytes(t, "frame types", []byte{typeHello, typePing, typePong, typeClose, typeRenew, FirstType})
	wiretest.Bytes(t, "detour", numberFrame(typeDetour, 1))
	wiretest.Bytes(t, "pong", numberFrame(typePong, 1))
}

func TestPinnedPing(t *testing.T) {
	t.Parallel()
	var ping []byte
	for _, n := range []uint64{receiptFlag | 1, 2, 3} {
		ping = binary.LittleEndian.AppendUint64(ping, n)
	}
	wiretest.Bytes(t, "ping with all flags", append(ping, pingUnheard))
	var p peer
	p.readPing(ping)
	require.EqualValues(t, 2, p.memoryUsed)
	require.EqualValues(t, 3, p.memoryMax)
}

package clustered

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"hash/crc32"
	"io"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Without the cluster secret nobody can act as a node. Here an attacker who knows the IDs of the nodes tries to delete
// a job.
func TestStrangerWithAMembersName(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2, "--cluster-secret", "secret", "--cluster-name", "prod")
		job := s.c[0].Job("q", "b", "REPLICATE", "1")
		nc := s.dialBus(0)
		defer func() { _ = nc.Close() }()
		as, err := hex.DecodeString(s.ids[1])
		require.NoError(t, err)
		hello := append(as, 1, 2, 3, 4, 5, 6, 7, 8, linkVersion, linkVersion, 0, 1, 0, 1, 0, 4)
		hello = append(hello, "prod\x00"+"12345678"...)         // an empty host, and the number of the process
		hello = append(append(hello, 255), make([]byte, 20)...) // the highest kind that it knows, and no addressee
		_, err = nc.Write(append([]byte{'D'}, frame(1, hello)...))
		require.NoError(t, err)
		_, _ = io.ReadFull(nc, make([]byte, 10)) // the hello of the node, or the end of the connection
		_, _ = nc.Write(frame(delJob, append([]byte{0, 0, 0}, binaryID(t, job)...)))
		_, _ = io.Copy(io.Discard, nc) // until the node closes the connection
		require.Equal(t, "queued", s.state(0, job))
	})
}

// linkVersion is the version of the protocol between nodes. delJob is the type of the message that deletes a job.
const (
	linkVersion = 2
	delJob      = 19
)

// frame returns a frame with this payload.
func frame(typ byte, payload []byte) []byte {
	body := append([]byte{linkVersion, typ}, payload...)
	b := binary.LittleEndian.AppendUint32(nil, uint32(len(body)))
	return append(binary.LittleEndian.AppendUint32(b, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli))), body...)
}

// binaryID returns the ID of a job in the binary form of messages: the random part, the node, the TTL.
func binaryID(t *testing.T, id string) []byte {
	middle, err := base64.RawStdEncoding.DecodeString(id[11:35])
	require.NoError(t, err)
	node, err := hex.DecodeString(id[2:10])
	require.NoError(t, err)
	ttl, err := hex.DecodeString(id[36:])
	require.NoError(t, err)
	return slices.Concat(middle, node, ttl)
}

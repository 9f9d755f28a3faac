package cluster

import (
	"encoding/binary"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/seed"
)

// appendValue appends a random MessagePack value of any type.
func appendValue(b []byte, rng *rand.Rand) []byte {
	data := func(b []byte, n int) []byte {
		for range n {
			b = append(b, byte(rng.Uint32()))
		}
		return b
	}
	n := rng.IntN(200)
	announced := func(kind byte, size int) []byte { // kind is the type with a length of one byte
		switch size {
		case 1:
			return append(b, kind, byte(n))
		case 2:
			return binary.BigEndian.AppendUint16(append(b, kind+1), uint16(n))
		}
		return binary.BigEndian.AppendUint32(append(b, kind+2), uint32(n))
	}
	size := []int{1, 2, 4}[rng.IntN(3)]
	switch rng.IntN(11) {
	case 0:
		return append(b, byte(rng.IntN(128))) // small number
	case 1:
		return append(b, byte(0xe0+rng.IntN(32))) // small negative number
	case 2:
		return append(b, byte(0x80+rng.IntN(32))) // beginning of a map or array
	case 3:
		n := rng.IntN(32)
		return data(append(b, byte(0xa0+n)), n) // short text
	case 4:
		return append(b, []byte{0xc0, 0xc2, 0xc3}[rng.IntN(3)]) // nil, false, true
	case 5:
		return data(announced(0xc4, size), n) // bytes
	case 6:
		return data(announced(0xc7, size), n+1) // extension
	case 7:
		return data(announced(0xd9, size), n) // text
	case 8:
		kind := rng.IntN(2)
		return data(append(b, byte(0xca+kind)), 4<<kind) // floating point number
	case 9:
		kind := rng.IntN(8)
		return data(append(b, byte(0xcc+kind)), 1<<(kind%4)) // number
	}
	if kind := rng.IntN(9); kind < 5 {
		return data(append(b, byte(0xd4+kind)), 1+1<<kind) // extension of fixed length
	} else {
		return data(append(b, byte(0xdc+kind-5)), 2<<((kind-5)%2)) // large array or map
	}
}

// Data that is too long is found where its length is announced, however the MessagePack is split. Nothing else is
// refused.
func TestLengthCheck(t *testing.T) {
	t.Parallel()
	rng := seed.Rand(t)
	for range 5000 {
		var b []byte
		for range rng.IntN(20) {
			b = appendValue(b, rng)
		}
		long := [][]byte{
			{0xc5, 0x10, 0x01}, {0xc6, 0, 0, 0x10, 0x01}, // bytes
			{0xc8, 0x10, 0x01}, {0xc9, 0xff, 0xff, 0xff, 0xff}, // extensions
			{0xda, 0xff, 0xff}, {0xdb, 0x80, 0, 0, 0}, // texts
		}[rng.IntN(6)]
		b = append(b, long...)
		var c lengthCheck
		for len(b) > 1 {
			n := 1 + rng.IntN(len(b)-1)
			require.NoError(t, c.check(b[:n]))
			b = b[n:]
		}
		require.ErrorIs(t, c.check(b), errTooLong)
	}
}

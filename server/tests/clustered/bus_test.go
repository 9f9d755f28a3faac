package clustered

import (
	"io"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/memnet"
	"github.com/disqo/disqo/server/tests/servertest"
)

// Nodes with different secrets or names do not form a cluster.
func TestOtherSecretOrName(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		a, b []string
		why  string
	}{
		"secrets":        {[]string{"--cluster-secret", "a"}, []string{"--cluster-secret", "b"}, "another cluster-secret"},
		"one has none":   {[]string{"--cluster-secret", "a"}, nil, ""},
		"other has none": {nil, []string{"--cluster-secret", "b"}, ""},
		"names":          {[]string{"--cluster-name", "a"}, []string{"--cluster-name", "b"}, "cluster-name"},
	} {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			first := servertest.Start(t, append(test.a, "--cluster-node-timeout", "500")...)
			a := first.Dial(t)
			b := servertest.Start(t, test.b...).Dial(t)
			a.Meet(b)
			servertest.Until(t, "the log has the reason", servertest.Timeout, func() bool { return first.Log.Has("MEET failed") && first.Log.Has(test.why) })
			servertest.Until(t, "the handshake ends", servertest.Timeout, func() bool { return len(a.Rows()) == 1 })
			require.Len(t, b.Rows(), 1)
		})
	}
	servertest.RunVirtual(t, "the same", func(t *testing.T) {
		s := cluster(t, 3, "--cluster-secret", "a b c", "--cluster-name", "prod")
		require.Equal(t, 3, s.copies(s.c[0].Job("q", "b", "REPLICATE", "3")))
	})
}

// Garbage on the bus, by TCP and UDP, has no effect.
func TestGarbageOnTheBus(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		const seed = 7
		random := rand.NewChaCha8([32]byte{seed})
		first := []byte{'D', 0x16, 'G', 0, 1, 6, 8, 9, 10, 12, 13, 244, '*', 'P', 255}
		for i := range 150 {
			junk := make([]byte, 1+i*17)
			_, _ = random.Read(junk)
			junk[0] = first[i%len(first)]
			if junk[0] == 'G' && len(junk) > 21 {
				copy(junk[1:], "01234567890123456789")
			}
			nc := s.dialBus(0)
			_, _ = nc.Write(junk)
			if i%3 == 0 {
				_ = nc.(*memnet.Conn).CloseWrite()
				_, _ = io.Copy(io.Discard, nc)
			}
			_ = nc.Close()
			s.sendPacket(0, junk)
			if i%25 == 0 {
				require.Equal(t, 3, s.copies(s.c[0].Job("q", "b", "REPLICATE", "3")))
			}
		}
		servertest.Whole(t, s.c...)
		require.Equal(t, 3, s.copies(s.c[1].Job("q", "b", "REPLICATE", "3")))
	})
}

package bind

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHosts(t *testing.T) {
	t.Parallel()
	for words, want := range map[string]string{
		"": "", "::": "", "* ::1": "0.0.0.0 ::1", "-127.0.0.1": "127.0.0.1",
		"127.0.0.1 0.0.0.0": "0.0.0.0", "127.0.0.1 ::1 127.0.0.1": "127.0.0.1 ::1",
	} {
		hosts, err := Hosts(strings.Fields(words))
		require.NoError(t, err, words)
		require.Equal(t, want, strings.Join(hosts, " "), words)
	}
}

func TestNetwork(t *testing.T) {
	t.Parallel()
	for host, want := range map[string]string{"": "tcp", "localhost": "tcp", "0.0.0.0": "tcp4", "::": "tcp6", "::ffff:127.0.0.1": "tcp4"} {
		require.Equal(t, want, Network("tcp", host), host)
	}
}

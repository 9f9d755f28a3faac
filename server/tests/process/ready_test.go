package process

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckReady(t *testing.T) {
	t.Parallel()
	const self = "a 127.0.0.1:7711 myself 0 0 connected\n"
	for _, test := range []struct{ other, reachable, want string }{
		{"b 127.0.0.2:7711 noflags 0 5 connected\n", "1", ""},
		{"", "0", "knows 1 nodes instead of 2"},
		{"b 127.0.0.2:7711 handshake 0 0 connected\n", "1", "is not connected to b"},
		{"b 127.0.0.2:7711 noflags 0 5 disconnected\n", "1", "is not connected to b"},
		{"b 127.0.0.2:7711 leaving 0 5 connected\n", "0", "reaches 0 of the 1 other nodes"},
	} {
		replies := map[string]string{"NODES": self + test.other, "INFO": "cluster_reachable_nodes:" + test.reachable + "\r\n"}
		err := CheckReady(func(command ...string) (string, error) { return replies[command[1]], nil }, 2)
		if test.want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, test.want)
		}
	}
}

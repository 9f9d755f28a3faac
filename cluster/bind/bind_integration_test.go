//go:build integration

package bind

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/netnstest"
)

func TestMissingOptionalHost(t *testing.T) {
	if netnstest.Delegate(t) {
		return
	}
	hosts, err := Hosts([]string{"-192.0.2.1", "127.0.0.1"})
	require.NoError(t, err)
	require.Equal(t, []string{"127.0.0.1"}, hosts)
	_, err = Hosts([]string{"-192.0.2.1"})
	require.ErrorContains(t, err, "none of these addresses")
}

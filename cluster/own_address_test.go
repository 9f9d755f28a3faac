package cluster

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWidestAddress(t *testing.T) {
	t.Parallel()
	for bind, want := range map[string]string{
		"127.0.0.2 ::1":                   "127.0.0.2",
		"127.0.0.1 ::1 10.0.0.1 10.1.0.1": "10.0.0.1",
		"::1 fe80::1%eth0 fd00::1":        "fd00::1",
		"127.0.0.1 ::":                    "::",
	} {
		var endpoints []endpoint
		for ip := range strings.FieldsSeq(bind) {
			endpoints = append(endpoints, endpoint{ip: netip.MustParseAddr(ip)})
		}
		require.Equal(t, want, widestAddress(endpoints).String(), bind)
	}
}

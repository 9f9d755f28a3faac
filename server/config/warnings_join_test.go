package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestJoinThatCannotWork(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"port 0\ntls-port 7712\njoin a":      "write a:7712@17712 ",
		"port 0\ntls-port 7712\njoin a:7711": "write a:7712@17712 ",
		"tls-port 7712\njoin a:7712":         "write a:7711@17711 ",
		"port 6379\njoin 2001:db8::1":        "write [2001:db8::1]:6379@16379 ",
		"cluster-port 9000\njoin a":          "write a:7711@9000 ",
		"http-port 8711\njoin a:8711":        "at port 18711",
		"join a:17711":                       "at port 27711",
		"join a:7711@7711":                   "at port 7711",
		"join a 7711":                        "host:7711",
		"join 192.0.2.256":                   "not a valid IP address",
		"join 0.0.0.0":                       "not the address of a node",
		"join a missing.conf":                "first argument",
		"join a doc.go":                      "first argument",
		"advertise-addr 127.0.0.1\njoin a":   "advertise-addr is a loopback",
	} {
		warnings := mustLoad(t, "cluster-secret s\n"+text).Warnings()
		require.Len(t, warnings, 1, text)
		require.Contains(t, warnings[0], want, text)
	}
	require.Contains(t, mustLoad(t, "join a").Warnings()[0], "without cluster-secret")
	for _, text := range []string{
		"join a b:7712 testdata", "port 7712\njoin 127.0.0.1 localhost a:7711", "port any\njoin a", "cluster-port 9000\njoin a:7711@17711",
		"port 0\ntls-port 7712\njoin a:7712", "port 0\ntls-port 7712\ncluster-port 17711\njoin a", "port 0\ntls-port 7711\njoin a",
	} {
		require.Empty(t, mustLoad(t, "cluster-secret s\n"+text).Warnings(), text)
	}
}

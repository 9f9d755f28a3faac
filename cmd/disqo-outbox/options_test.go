package main

import (
	"io"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBrokerFromURL(t *testing.T) {
	const url = "disqos://relay:s3cret@a,b:2?spread=true&discover=false"
	t.Setenv("DISQO_URL", url)
	for _, given := range []string{"--from-env", "--to=" + url} {
		o, err := parseOptions([]string{"postgres://app@db/shop", given}, io.Discard)
		require.NoError(t, err)
		require.Equal(t, []string{"a:7711", "b:2"}, o.broker.Addrs)
		require.Equal(t, []any{"relay", "s3cret", true, true}, []any{o.broker.Username, o.broker.Password, o.spread, o.noDiscovery})
		require.NotNil(t, o.broker.TLSConfig)
	}
	o, err := parseOptions([]string{"postgres://app@db/shop"}, io.Discard)
	require.NoError(t, err)
	require.Equal(t, []string{"127.0.0.1:7711"}, o.broker.Addrs)
}

package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClientMemory(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]struct {
		shown string
		bytes int64
	}{
		"0": {"0", 0}, "0%": {"0", 0}, "10mb": {"10485760", 10 * mb}, "25%": {"25%", 250_000_000}, "1": {"1", leastClientMemory},
	} {
		set := New(Default())
		require.NoError(t, set.Update("maxmemory", "1g", "maxmemory-clients", value))
		require.Equal(t, []Pair{{"maxmemory-clients", want.shown}}, set.Match("maxmemory-clients"))
		require.Equal(t, want.bytes, set.Get().ClientMemory(), value)
	}
	for _, value := range []string{"101%", "-1", "%", "much", "1mb%"} {
		require.ErrorContains(t, New(Default()).Update("maxmemory-clients", value), "must be auto", value)
	}
}

func TestAutoClientMemory(t *testing.T) {
	t.Parallel()
	c := Default()
	require.True(t, c.MaxMemoryClients.Auto)
	c.MaxMemory = 64 * mb
	require.EqualValues(t, 152*mb, c.autoClientMemory(0))
	require.EqualValues(t, 128*mb, c.autoClientMemory(512*mb), "a small container")
	c.MaxMemory = 0
	require.EqualValues(t, 272*mb, c.autoClientMemory(0))
	c.MultiMaxBytes = gb
	require.EqualValues(t, 1536*mb, c.autoClientMemory(0), "one client can reach its own limit")
	c.ClientOutputBufferLimit.Hard = unboundedBytes
	require.Positive(t, c.autoClientMemory(0))
}

package main

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestProfileForTheCompiler(t *testing.T) {
	t.Parallel()
	require.NoFileExists(t, "default.pgo", "with this name, the tests would compile every package a second time")
	packed, err := os.ReadFile("disqo.pgo")
	require.NoError(t, err)
	require.Less(t, len(packed), 1<<20, "Git keeps every version of the profile")
	r, err := gzip.NewReader(bytes.NewReader(packed))
	require.NoError(t, err)
	profile, err := io.ReadAll(r)
	require.NoError(t, err)
	require.True(t, bytes.Contains(profile, []byte(module+"/store")), "the profile has no samples of the store")
	localPath := regexp.MustCompile(`/(tmp|home|root|usr|var|Users)/[\w./-]+`)
	require.Empty(t, string(localPath.Find(profile)), "the profile names a path of the machine that recorded it")
}

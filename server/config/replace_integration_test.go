//go:build integration

package config

import (
	"fmt"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// The owner and the mode of the file are kept, because other programs may depend on them.
func TestRewriteKeepsTheOwner(t *testing.T) {
	t.Parallel()
	if os.Getuid() != 0 {
		t.Skip("only root can give files away")
	}
	s := mustLoad(t, "hz 20\n")
	require.NoError(t, os.Chown(s.File(), 12345, 54321))
	require.NoError(t, os.Chmod(s.File(), 0o640))
	require.NoError(t, s.Rewrite())
	info, err := os.Stat(s.File())
	require.NoError(t, err)
	require.Contains(t, fmt.Sprintf("%+v", info.Sys()), "Uid:12345 Gid:54321")
	require.Equal(t, os.FileMode(0o640), info.Mode().Perm())
}

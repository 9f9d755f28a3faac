//go:build integration

package released

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// sources returns a directory with the files of a release, from the history of this repository.
func sources(t *testing.T, release string) string {
	t.Helper()
	dir := t.TempDir()
	root, err := exec.Command(servertest.Need(t, "git"), "rev-parse", "--show-toplevel").Output()
	archive := filepath.Join(dir, "sources.tar")
	if err == nil {
		_, err = exec.Command("git", "-C", strings.TrimSpace(string(root)), "archive", "-o", archive, release).Output()
	}
	if err != nil {
		servertest.Missing(t, "the history of this repository has no commit %s (%v); a shallow clone gets it with git fetch --unshallow", release, err)
	}
	out, err := exec.Command(servertest.Need(t, "tar"), "-xf", archive, "-C", dir).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return dir
}

// building lets one test at a time build a release.
var building sync.Mutex

// releasedBinary returns the broker of a release. It builds that once for all tests.
func releasedBinary(t *testing.T, release string) string {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	path := filepath.Join(sharedDir, "disqo-"+release)
	if _, err := os.Stat(path); err != nil {
		servertest.Build(t, sources(t, release), path, "./cmd/disqo")
	}
	return path
}

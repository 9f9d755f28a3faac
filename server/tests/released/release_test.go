//go:build integration

package released

import (
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// release is the commit of the latest release, 0.7.
const release = "bbf1e88d"

// unpacking and building let one test at a time do that work, which all tests share.
var unpacking, building sync.Mutex

// releasedSources returns a directory with the files of the release, from the history of this repository. The programs of testdata are
// at the same place in it as in the checkout.
func releasedSources(t *testing.T) string {
	t.Helper()
	unpacking.Lock()
	defer unpacking.Unlock()
	root := filepath.Join(sharedDir, "sources")
	if _, err := os.Stat(root); err == nil {
		return root
	}
	archive := filepath.Join(sharedDir, "sources.tar")
	if out, err := exec.Command(servertest.Need(t, "git"), "-C", checkout, "archive", "-o", archive, release).CombinedOutput(); err != nil {
		servertest.Missing(t, "the history of this repository has no commit %s; a shallow clone gets it with git fetch --unshallow: %s", release, out)
	}
	require.NoError(t, os.Mkdir(root, 0o755))
	output(t, nil, servertest.Need(t, "tar"), "-xf", archive, "-C", root)
	copied := filepath.Join(root, thisPackage, programsDir)
	require.NoError(t, os.RemoveAll(copied))
	require.NoError(t, os.CopyFS(copied, os.DirFS(programsDir)))
	return root
}

// releasedBinary returns the broker of the release.
func releasedBinary(t *testing.T) string {
	t.Helper()
	building.Lock()
	defer building.Unlock()
	path := filepath.Join(sharedDir, "disqo-"+release)
	if _, err := os.Stat(path); err != nil {
		servertest.Build(t, releasedSources(t), path, "./cmd/disqo")
	}
	return path
}

// storedData returns the path of a file that a release has written.
func storedData(commit, name string) string {
	return filepath.Join("..", "durable", "testdata", commit, name)
}

// unpack returns a directory with the files of an archive of storedData.
func unpack(t *testing.T, commit, name string) string {
	t.Helper()
	dir := t.TempDir()
	output(t, nil, servertest.Need(t, "tar"), "-xzf", storedData(commit, name+".tar.gz"), "-C", dir)
	return dir
}

//go:build integration

package released

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

const checkout = "../../.." // the root of this repository

// versioned lists the files that have the version number.
var versioned = []string{
	"cmd/disqo/main.go", "cmd/disqo-outbox/main.go",
	"client/python/pyproject.toml", "client/ruby/lib/disqo/version.rb", "client/php/composer.json", "client/node/package.json",
}

// repository is the directory of a Git repository.
type repository string

// releasable returns a new repository with the scripts of a release and the files in versioned.
func releasable(t *testing.T) repository {
	t.Helper()
	r := repository(t.TempDir())
	for _, name := range append([]string{".ci/version", ".ci/release", ".ci/publish"}, versioned...) {
		text, err := os.ReadFile(filepath.Join(checkout, name))
		require.NoError(t, err)
		path := filepath.Join(string(r), name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, text, 0o644))
	}
	r.must(t, "git init -q && git config user.name Ann && git config user.email ann@example.com && git add . && git commit -qm Begin")
	return r
}

// run runs a line of bash, and returns its output.
func (r repository) run(t *testing.T, line string) (string, error) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), servertest.Need(t, "bash"), "-ec", line)
	cmd.Dir = string(r)
	out, err := cmd.CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

func (r repository) must(t *testing.T, line string) string {
	t.Helper()
	out, err := r.run(t, line)
	require.NoError(t, err, "%s: %s", line, out)
	return out
}

func (r repository) refuses(t *testing.T, line, reason string) {
	t.Helper()
	out, err := r.run(t, line)
	require.Error(t, err, "%s: %s", line, out)
	require.Contains(t, out, reason)
}

// All packages have the broker's version number, and one command changes it.
func TestVersions(t *testing.T) {
	t.Parallel()
	r := releasable(t)
	require.Regexp(t, `^\d+\.\d+\.\d+$`, r.must(t, "bash .ci/version"))
	for _, bad := range []string{"v1.2.3", "1.2", "1.02.3", "1.2.3-rc.1", "1.2.3 4", "''"} {
		r.refuses(t, "bash .ci/version "+bad, "write three numbers")
	}
	require.Empty(t, r.must(t, "git status --porcelain"))

	require.Equal(t, "12.0.3", r.must(t, "bash .ci/version 12.0.3"))
	for _, file := range versioned {
		require.Equal(t, "1\t1\t"+file, r.must(t, "git diff --numstat "+file), "one line changes")
		require.Contains(t, r.must(t, "cat "+file), `"12.0.3"`)
	}
	r.must(t, "git checkout client/node")
	r.refuses(t, "bash .ci/version", "client/node/package.json does not have the broker's version 12.0.3")
}

func TestReleaseRefusesAnotherTag(t *testing.T) {
	t.Parallel()
	r := releasable(t)
	r.must(t, "git tag v99.0.0")
	r.refuses(t, "bash .ci/release dist", "has the tag v99.0.0, but the version")
}

// The repository for Composer gets one tagged commit for each release, with the package at its root.
func TestPublishPHP(t *testing.T) {
	t.Parallel()
	r := releasable(t)
	mirror := repository(t.TempDir())
	mirror.must(t, "git init -q --bare")
	publish := "bash .ci/publish php " + string(mirror)
	for _, version := range []string{"12.0.0", "12.1.0"} {
		r.must(t, "bash .ci/version "+version+" && git commit -qam Next && "+publish)
		require.Contains(t, mirror.must(t, "git show v"+version+":composer.json"), `"version": "`+version+`"`)
	}
	r.refuses(t, publish, "already exists")
	require.Equal(t, "Release 12.1.0\nRelease 12.0.0", mirror.must(t, "git log --format=%s main"))
}

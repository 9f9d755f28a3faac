//go:build integration

package compose_test

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// previous is the last release.
const previous = "bbf1e88d"

// A cluster of the last release keeps its nodes and jobs when its user pulls this version.
func TestPreviousSetup(t *testing.T) {
	p := newProject(t)
	f := &cluster{p: p}
	repository, err := filepath.Abs(root)
	require.NoError(t, err)
	p.run(nil, "bash", "-ec", `set -o pipefail; git -C "$0" archive "$1" | tar -x`, repository, previous)
	p.build(p.dir)
	p.write(".env", settings)
	p.up()
	f.waitConnected(3, startTimeout)
	k := f.keep()

	p.checkOut()
	p.build(root)
	p.mustCompose("down")
	p.up()
	k.check(t, f)
	for _, c := range f.refresh() {
		require.Contains(t, p.docker("inspect", "-f", "{{.Image}}", c.id), p.images[1], "the node must run this version")
	}
}

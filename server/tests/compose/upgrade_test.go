//go:build integration

package compose_test

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// previous is the release whose docker-compose.yml is now scalableFile.
const previous = "1de8fb5"

// A setup of release 0.2 keeps its nodes and jobs when its user pulls this version.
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

	// The user types the usual command. Compose refuses, and the nodes keep running.
	p.checkOut()
	for _, args := range [][]string{{"up", "-d"}, {"up", "-d", "--remove-orphans"}} {
		out, err := p.tryCompose(args...)
		require.Error(t, err, out)
		require.Regexp(t, "STOP: your jobs belong to the other Compose file|has active endpoints", out)
		k.check(t, f)
	}

	// If the nodes are stopped, Compose 1 refuses too. Compose 2 starts a new cluster, and warns of the old containers.
	old := f.refresh()
	p.docker("stop", old[0].id, old[1].id, old[2].id)
	if out, err := p.tryCompose("up", "-d"); err != nil {
		require.Contains(t, out, "STOP: your jobs belong to the other Compose file")
	} else {
		require.Regexp(t, "orphan containers .*"+old[0].name, out)
	}
	p.mustCompose("down")

	p.build(root)
	p.paste(manualMove)
	k.check(t, f)
	for _, c := range f.refresh() {
		require.Contains(t, p.docker("inspect", "-f", "{{.Image}}", c.id), p.images[1], "the node must run this version")
	}
}

//go:build integration

package docs

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// systemd has nothing to say about the unit, but notices a misspelled key.
func TestSystemdAcceptsTheUnit(t *testing.T) {
	t.Parallel()
	tool := servertest.Need(t, "systemd-analyze")
	verify := func(unit []byte) string {
		path := filepath.Join(t.TempDir(), "unit.service")
		require.NoError(t, os.WriteFile(path, unit, 0o600))
		// The exit code says nothing: it also covers the machine's units that this one names.
		out, _ := exec.CommandContext(t.Context(), tool, "verify", path).CombinedOutput()
		return string(out)
	}
	unit, err := os.ReadFile("deploy/disqo.service")
	require.NoError(t, err)
	unit = bytes.ReplaceAll(unit, []byte("/usr/local/bin/disqo"), []byte("/bin/true"))
	require.NotContains(t, verify(unit), "unit.service")
	relay, err := os.ReadFile("deploy/disqo-outbox.service")
	require.NoError(t, err)
	require.NotContains(t, verify(bytes.ReplaceAll(relay, []byte("/usr/local/bin/disqo-outbox"), []byte("/bin/true"))), "unit.service")
	worker, err := os.ReadFile("deploy/disqo-worker.service")
	require.NoError(t, err)
	require.NotContains(t, verify(bytes.ReplaceAll(worker, []byte("/opt/shop/venv/bin/python"), []byte("/bin/true"))), "unit.service")
	require.Contains(t, verify(bytes.ReplaceAll(unit, []byte("ExecReload="), []byte("ExecRelod="))), "unit.service")
}

package servertest

import (
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// toolMissing is the exit code of client/node/build.js without TypeScript or the types of Node.js.
const toolMissing = 3

// BuildNodePackage compiles client/node into dir/node_modules/disqo, and returns the path of Node.js. A program in dir can then import
// or require "disqo"; one elsewhere can require it with NODE_PATH=dir/node_modules. It calls Missing if a tool is not installed.
func BuildNodePackage(t testing.TB, dir string) (node string) {
	t.Helper()
	module, err := exec.CommandContext(t.Context(), "go", "env", "GOMOD").Output()
	require.NoError(t, err)
	return BuildNodePackageFrom(t, filepath.Dir(strings.TrimSpace(string(module))), dir)
}

// BuildNodePackageFrom is BuildNodePackage for the sources in root, such as those of a release.
func BuildNodePackageFrom(t testing.TB, root, dir string) (node string) {
	t.Helper()
	node = Need(t, "node")
	script := filepath.Join(root, "client", "node", "build.js")
	out, err := exec.CommandContext(t.Context(), node, script, filepath.Join(dir, "node_modules", "disqo")).CombinedOutput()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == toolMissing {
		Missing(t, "%s", out)
	}
	require.NoError(t, err, "%s", out)
	return node
}

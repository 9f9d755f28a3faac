//go:build integration

package released

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// THIRD_PARTY_NOTICES has the licence of each linked module, for all systems. Images and archives contain the file.
func TestNotices(t *testing.T) {
	t.Parallel()
	linked := map[string]bool{"Go standard library and runtime": true}
	for _, system := range []string{"linux", "darwin", "windows"} {
		cmd := exec.CommandContext(t.Context(), "go", "list", "-deps", "-f", "{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}}{{end}}{{end}}", "github.com/disqo/disqo/cmd/...")
		cmd.Env = append(os.Environ(), "GOOS="+system, "CGO_ENABLED=0")
		modules, err := cmd.Output()
		require.NoError(t, err)
		for module := range strings.Lines(string(modules)) {
			linked[strings.TrimSpace(module)] = true
		}
	}
	require.Greater(t, len(linked), 20)
	text, err := os.ReadFile("../../../THIRD_PARTY_NOTICES")
	require.NoError(t, err)
	const again = "run make notices"
	listed := map[string]bool{}
	for _, section := range strings.Split(string(text), "\n"+strings.Repeat("=", 80)+"\n")[1:] {
		module, rest, _ := strings.Cut(section, "\n")
		listed[module] = true
		require.Regexp(t, `(?is)^Source code: https://\S+\n\n--- \S+\n\n.*(copyright|license)`, rest, "%s: %s", module, again)
	}
	require.Equal(t, linked, listed, again)
	for _, file := range []string{"Dockerfile", "Dockerfile.prebuilt", ".ci/release"} {
		text, err := os.ReadFile("../../../" + file)
		require.NoError(t, err)
		require.Regexp(t, regexp.MustCompile(`(?m)^\s*(COPY|cp -r) LICENSE THIRD_PARTY_NOTICES `), string(text), file)
	}
}

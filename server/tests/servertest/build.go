package servertest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	buildOnce sync.Once
	buildDir  string
	buildPath string
	buildErr  error
)

// Binary returns the path of the broker's program. It builds the program once for all tests of a package, whose
// TestMain must call Main.
func Binary(t testing.TB) string {
	t.Helper()
	buildOnce.Do(func() {
		const program = "github.com/disqo/disqo/cmd/disqo"
		if buildDir, buildErr = os.MkdirTemp("", "disqo-test"); buildErr != nil {
			return
		}
		buildPath = filepath.Join(buildDir, "disqo")
		// Use go list to find the sources, because a test that was built with -trimpath does not know their path.
		var sources []byte
		if sources, buildErr = exec.Command("go", "list", "-f", "{{.Dir}}", program).Output(); buildErr != nil {
			return
		}
		// go test caches results. This test reads main.go so that a change of it makes go test run the tests again.
		if _, buildErr = os.ReadFile(filepath.Join(strings.TrimSpace(string(sources)), "main.go")); buildErr != nil {
			return
		}
		buildErr = build(t.Context(), "", buildPath, program)
	})
	require.NoError(t, buildErr)
	return buildPath
}

// Build builds programs from the sources in dir, or in the test's directory if dir is empty. target is the path of the
// program, or an existing directory for several.
func Build(t testing.TB, dir, target string, packages ...string) {
	t.Helper()
	require.NoError(t, build(t.Context(), dir, target, packages...))
}

// build leaves out the data for debuggers, which takes most of the time of linking. Stack traces do not need it.
func build(ctx context.Context, dir, target string, packages ...string) error {
	cmd := exec.CommandContext(ctx, "go", append([]string{"build", "-ldflags=-w", "-o", target}, packages...)...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

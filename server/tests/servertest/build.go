package servertest

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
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

// copyEnv makes the test program copy the file in its first argument to the path in this variable, instead of testing.
const copyEnv = "DISQO_TEST_COPY_TO"

func init() {
	target := os.Getenv(copyEnv)
	if target == "" {
		return
	}
	program, err := os.ReadFile(os.Args[1])
	if err == nil {
		err = os.WriteFile(target, program, 0o755)
	}
	if err != nil {
		log.Fatal(err)
	}
	os.Exit(0)
}

// Binary returns the path of the broker's program. It builds the program once for all tests of a package, whose
// TestMain must call Main.
func Binary(t testing.TB) string {
	t.Helper()
	buildOnce.Do(func() {
		if buildDir, buildErr = os.MkdirTemp("", "disqo-test"); buildErr == nil {
			buildPath = filepath.Join(buildDir, "disqo")
			buildErr = buildBroker(t.Context(), buildPath)
		}
	})
	require.NoError(t, buildErr)
	return buildPath
}

// buildBroker writes the broker's program to target. go build would link it again for each package of tests, which
// takes seconds. go run keeps the linked program in the build cache, and its option -exec hands it to the test program,
// which copies it.
func buildBroker(ctx context.Context, target string) error {
	if err := readMain(); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "go", "run", "-exec", `"`+self+`"`, "github.com/disqo/disqo/cmd/disqo")
	cmd.Env = append(os.Environ(), copyEnv+"="+target)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// readMain reads the broker's main.go. go test caches results, and runs a test again if a file that it read has changed.
func readMain() error {
	dir, err := os.Getwd()
	if err != nil {
		return err
	}
	for {
		_, err := os.ReadFile(filepath.Join(dir, "cmd", "disqo", "main.go"))
		if err == nil || dir == filepath.Dir(dir) {
			return err
		}
		dir = filepath.Dir(dir)
	}
}

// Build builds programs from the sources in dir, or in the test's directory if dir is empty. target is the path of the
// program, or an existing directory for several.
func Build(t testing.TB, dir, target string, packages ...string) {
	t.Helper()
	// The data for debuggers takes most of the time of linking. Stack traces do not need it.
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"build", "-ldflags=-w", "-o", target}, packages...)...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
}

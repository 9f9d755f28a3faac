//go:build integration

package fleet

import (
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

var (
	onlyDrivers     = flag.String("fleet.drivers", "", "run only these drivers, such as ruby,rails")
	extraDirectives = flag.String("fleet.directives", "", "more directives for every broker, such as '--appendfsync always'")
	testTimeout     = flag.Duration("fleet.timeout", 2*time.Minute, "longest wait for a condition; it only ends scenarios that hang")
)

// The drivers that a scenario can apply to.
var (
	languages  = []string{"go", "python", "ruby", "php", "node"}
	frameworks = []string{"celery", "rails", "laravel"}
	allDrivers = slices.Concat(languages, frameworks)
)

// scripts describes the drivers that need an interpreter.
var scripts = map[string]struct {
	language, file string
	probe          []string // arguments with which the interpreter fails if the framework is missing
}{
	"python":  {"python", "python_driver.py", nil},
	"celery":  {"python", "celery_driver.py", []string{"-c", "import celery"}},
	"ruby":    {"ruby", "ruby_driver.rb", nil},
	"rails":   {"ruby", "rails_driver.rb", []string{"-e", `gem "activejob"`}},
	"php":     {"php", "php_driver.php", nil},
	"laravel": {"php", "laravel_driver.php", []string{"-r", `require "Illuminate/Queue/autoload.php";`}},
}

var (
	buildDir   string // for the Go driver and the Node.js package
	commandsMu sync.Mutex
	commands   = map[string][]string{} // by driver
)

func TestMain(m *testing.M) {
	var err error
	buildDir, err = os.MkdirTemp("", "disqo-fleet")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(buildDir)
	servertest.MainParallel(m, 6)
}

// selected reports whether -fleet.drivers includes a driver.
func selected(t *testing.T, driver string) bool {
	if *onlyDrivers == "" {
		return true
	}
	names := strings.Split(*onlyDrivers, ",")
	require.Subset(t, allDrivers, names, "-fleet.drivers")
	return slices.Contains(names, driver)
}

// driverCommand returns the command that starts a driver. Call it in that driver's subtest, so that a missing
// interpreter does not skip the others.
func driverCommand(t *testing.T, driver string) []string {
	commandsMu.Lock()
	defer commandsMu.Unlock()
	if commands[driver] == nil {
		commands[driver] = prepareDriver(t, driver)
	}
	return commands[driver]
}

func prepareDriver(t *testing.T, driver string) []string {
	if driver == "go" {
		path := filepath.Join(buildDir, "driver")
		servertest.Build(t, "testdata", path, "./go")
		return []string{path}
	}
	if driver == "node" {
		path := filepath.Join(buildDir, "node_driver.js") // beside its node_modules
		source, err := os.ReadFile("testdata/node_driver.js")
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, source, 0o600))
		return []string{servertest.BuildNodePackage(t, buildDir), path}
	}
	script := scripts[driver]
	interpreter := servertest.Interpreter(t, script.language)
	if script.probe != nil && exec.CommandContext(t.Context(), interpreter, script.probe...).Run() != nil {
		servertest.Missing(t, "%s is not installed: .ci/tools names its packages", driver)
	}
	path, err := filepath.Abs(filepath.Join("testdata", script.file))
	require.NoError(t, err)
	require.FileExists(t, path)
	return []string{interpreter, path}
}

// until waits for a condition. It polls less often than servertest.Until, because dozens of applications wait at once.
func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	tick := time.NewTicker(40 * time.Millisecond)
	defer tick.Stop()
	for began := time.Now(); !holds(); <-tick.C {
		if time.Since(began) > *testTimeout {
			require.FailNow(t, fmt.Sprintf("still not so after %s: %s", *testTimeout, what))
		}
	}
}

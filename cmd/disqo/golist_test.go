package main

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// goList returns packages of this module as `go list` describes them for a system. The fields of P say what is read.
// args are options and patterns. env has variables such as GOOS, separated by spaces.
func goList[P any](t *testing.T, env string, args ...string) (all []P) {
	t.Helper()
	// go test caches results, and does not see what the go list process reads. So all directories are read here,
	// and a new or changed file makes go test run the test again.
	require.NoError(t, filepath.WalkDir("../..", func(_ string, d fs.DirEntry, err error) error {
		if err == nil && d.Name() == ".git" {
			return fs.SkipDir
		}
		return err
	}))
	var fields []string
	for _, f := range reflect.VisibleFields(reflect.TypeFor[P]()) {
		fields = append(fields, f.Name)
	}
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"list", "-buildvcs=false", "-tags=torture,integration", "-json=" + strings.Join(fields, ",")}, args...)...)
	cmd.Dir = "../.."
	cmd.Env = append(os.Environ(), strings.Fields(env)...)
	out, err := cmd.Output()
	require.NoError(t, err, "go list with %s", env)
	for d := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p P
		err := d.Decode(&p)
		if errors.Is(err, io.EOF) {
			return all
		}
		require.NoError(t, err)
		all = append(all, p)
	}
}

//go:build integration

package main

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The programs are correct Go on the systems where no test runs. Checking the types takes seconds; compiling for these
// systems would take a minute each.
func TestOtherSystems(t *testing.T) {
	t.Parallel()
	for _, system := range []string{"darwin/arm64", "windows/amd64"} {
		t.Run(system, func(t *testing.T) {
			t.Parallel()
			goos, goarch, _ := strings.Cut(system, "/")
			checkTypes(t, goos, goarch)
		})
	}
}

// listed is a package as `go list -deps` describes it.
type listed struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
	Module          *struct{ Main bool }
}

// checkTypes checks all packages of the programs for a system. go list names them in an order in which each package
// comes after those that it imports.
func checkTypes(t *testing.T, goos, goarch string) {
	t.Helper()
	checked := map[string]*types.Package{"unsafe": types.Unsafe}
	files := token.NewFileSet()
	for _, p := range goList[listed](t, "CGO_ENABLED=0 GOOS="+goos+" GOARCH="+goarch, "-deps", "./cmd/...") {
		if p.ImportPath == "unsafe" {
			continue
		}
		var parsed []*ast.File
		for _, name := range p.GoFiles {
			f, err := parser.ParseFile(files, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			require.NoError(t, err)
			parsed = append(parsed, f)
		}
		config := types.Config{
			Importer:         checkedPackages{checked, p.ImportMap},
			Sizes:            types.SizesFor("gc", goarch),
			IgnoreFuncBodies: p.Module == nil || !p.Module.Main, // of packages that are not ours
		}
		pkg, err := config.Check(p.ImportPath, files, parsed, nil)
		require.NoError(t, err)
		checked[p.ImportPath] = pkg
	}
	require.Contains(t, checked, module+"/cmd/disqo")
}

// checkedPackages finds the packages that were checked already. vendored has the actual paths of vendored packages.
type checkedPackages struct {
	checked  map[string]*types.Package
	vendored map[string]string
}

func (i checkedPackages) Import(path string) (*types.Package, error) {
	if actual, ok := i.vendored[path]; ok {
		path = actual
	}
	p := i.checked[path]
	if p == nil {
		return nil, errors.New(path + " is not listed before the package that imports it")
	}
	return p, nil
}

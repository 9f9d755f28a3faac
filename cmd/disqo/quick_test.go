package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// go test ./... must pass on a machine that has only Go, and skip nothing.
func TestQuickTestsNeedOnlyGo(t *testing.T) {
	t.Parallel()
	const root = "../.."
	checked := 0
	require.NoError(t, filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && path != root && !isSearched(path) {
			return fs.SkipDir
		}
		if !strings.HasSuffix(path, "_test.go") {
			return nil
		}
		if quick, err := build.Default.MatchFile(filepath.Split(path)); !quick {
			return err
		}
		checked++
		for _, call := range needsMoreThanGo(t, path, nil) {
			t.Errorf("%s: move this test to a file with the build tag integration", call)
		}
		return nil
	}))
	require.Greater(t, checked, 100)
}

// isSearched reports whether the pattern ./... looks into a directory.
func isSearched(dir string) bool {
	name := filepath.Base(dir)
	module, _ := filepath.Glob(filepath.Join(dir, "go.mod"))
	return name != "testdata" && !strings.HasPrefix(name, ".") && module == nil
}

// needsMoreThanGo lists the calls in a file that skip a test, look for a program, or start one other than go by its
// name. If source is nil, it reads the file.
func needsMoreThanGo(t *testing.T, path string, source any) (calls []string) {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, source, parser.SkipObjectResolution)
	require.NoError(t, err)
	for n := range ast.Preorder(file) {
		if call, ok := n.(*ast.CallExpr); ok && isForbidden(call) {
			calls = append(calls, fmt.Sprintf("%s: %s", files.Position(call.Pos()), calledName(call)))
		}
	}
	return calls
}

// calledName returns the function of a call as it is written, such as "s.t.Skip". It is "" unless that consists of names.
func calledName(call *ast.CallExpr) (name string) {
	for at := call.Fun; ; {
		switch e := at.(type) {
		case *ast.Ident:
			return e.Name + name
		case *ast.SelectorExpr:
			name = "." + e.Sel.Name + name
			at = e.X
		default:
			return ""
		}
	}
}

func isForbidden(call *ast.CallExpr) bool {
	name := calledName(call)
	switch name {
	case "servertest.Need", "servertest.Interpreter", "servertest.Missing", "netnstest.Delegate", "exec.LookPath":
		return true
	case "exec.Command":
		return namesOtherProgram(call.Args[0])
	case "servertest.ExecOther":
		return namesOtherProgram(call.Args[2])
	case "exec.CommandContext":
		return namesOtherProgram(call.Args[1])
	}
	return skips.MatchString(name)
}

var skips = regexp.MustCompile(`(?i)\b(t|tb|f)\.Skip$|\.Skip(f|Now)$`)

func namesOtherProgram(arg ast.Expr) bool {
	name, ok := arg.(*ast.BasicLit)
	return ok && name.Value != `"go"`
}

// forking has the packages whose tests may start processes, besides those in bench. A forked child holds copies of all sockets and file locks until it runs its
// program. So in these packages, closing a connection or stopping a broker may take effect late.
var forking = []string{
	"client", "client/task", "client/internal/fleet", "client/internal/interop", "client/internal/tracing",
	"cluster", "cluster/bind", "cmd/disqo", "cmd/disqo-outbox", "cmd/disqo/importer", "cmd/disqo/sysmon", "docs", "docs/examples/shop", "server/command",
	"server/tests/beanstalk", "server/tests/browser", "server/tests/cli", "server/tests/clients", "server/tests/compose", "server/tests/disque",
	"server/tests/durable", "server/tests/processes", "server/tests/redis", "server/tests/released", "server/tests/sentinel", "server/tests/torture",
}

var forks = regexp.MustCompile(`\b(exec\.Command|examples\.Main|netnstest\.Delegate|process\.(Start|Launch)|servertest\.(Exec|Launch|Spawn|Binary|Build|Interpreter))`)

func TestOnlySomePackagesFork(t *testing.T) {
	t.Parallel()
	for _, p := range goList[pkg](t, "GOOS=linux", "./...") {
		folder := strings.TrimPrefix(p.ImportPath, module+"/")
		if slices.Contains(forking, folder) || within(folder, "bench") {
			continue
		}
		files, err := filepath.Glob(filepath.Join("../..", folder, "*_test.go"))
		require.NoError(t, err)
		for _, file := range files {
			source, err := os.ReadFile(file)
			require.NoError(t, err)
			require.Empty(t, string(forks.Find(source)), "%s: move this test to server/tests/processes", file)
		}
	}
}

func TestNeedsBeyondGoAreFound(t *testing.T) {
	t.Parallel()
	for call, want := range map[string]int{
		`t.Skip("slow")`:                       1,
		`s.t.Skip()`:                           1,
		`t.SkipNow()`:                          1,
		`servertest.Need(t, "ruby")`:           1,
		`exec.LookPath(name)`:                  1,
		`exec.Command("git", "log").Run()`:     1,
		`exec.CommandContext(ctx, "sh")`:       1,
		`exec.CommandContext(ctx, "go", "do")`: 0,
		`exec.Command(servertest.Binary(t))`:   0,
		`reader.Skip(3)`:                       0,
	} {
		require.Len(t, needsMoreThanGo(t, "a_test.go", "package a; func f() { "+call+" }"), want, call)
	}
}

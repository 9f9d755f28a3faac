package docs

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// operations.md explains each warning and error that the broker logs, and no others.
func TestLogLinesAreExplained(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("operate/monitoring.md")
	require.NoError(t, err)
	_, table, found := strings.Cut(string(page), "| message (`msg`) begins with |")
	require.True(t, found)
	table, _, _ = strings.Cut(table, "\n\n")
	explained := map[string]bool{} // by beginning; true: there is such a line
	for _, row := range regexp.MustCompile(`(?m)^\| ([^|-][^|]*) \|`).FindAllStringSubmatch(table, -1) {
		for _, start := range strings.Split(row[1], " / ") {
			explained[start] = false
		}
	}
	lines := loggedLines(t)
	require.Greater(t, len(lines), 40)
	for text, warning := range lines {
		known := false
		for start := range explained {
			if strings.HasPrefix(text, start) {
				explained[start], known = true, true
			}
		}
		require.True(t, known || !warning, "no row of operations.md explains %q", text)
	}
	for start, used := range explained {
		require.True(t, used, "operations.md explains %q, which is never logged", start)
	}
}

// loggedLines returns all texts in the broker's code that may be log lines. They are true if the code logs them as a
// warning or an error.
func loggedLines(t *testing.T) map[string]bool {
	t.Helper()
	lines := map[string]bool{}
	visit := func(path string) {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		ast.Inspect(file, func(n ast.Node) bool {
			if text, ok := literal(n); ok && !lines[text] {
				lines[text] = false
			}
			if call, ok := n.(*ast.CallExpr); ok && logsWarning(call) {
				for _, arg := range call.Args {
					if text, ok := literal(arg); ok && strings.Contains(strings.TrimSpace(text), " ") {
						lines[text] = true
						break
					}
				}
			}
			return true
		})
	}
	for _, dir := range []string{"server", "cluster", "replication", "cmd/disqo"} {
		require.NoError(t, filepath.WalkDir("../"+dir, func(path string, d fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case d.IsDir() && d.Name() == "tests":
				return filepath.SkipDir
			case strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go"):
				visit(path)
			}
			return nil
		}))
	}
	return lines
}

// logsWarning reports whether a call logs a warning or an error.
func logsWarning(call *ast.CallExpr) bool {
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	switch method.Sel.Name {
	case "warn", "warnAbout", "Warn":
		return true
	case "Say":
		level, ok := call.Args[0].(*ast.SelectorExpr)
		return ok && level.Sel.Name == "LevelWarn"
	case "Error":
		on, ok := method.X.(*ast.SelectorExpr)
		return ok && on.Sel.Name == "Log"
	}
	return false
}

// literal returns the beginning of a text that is written in the code.
func literal(n ast.Node) (string, bool) {
	if sum, ok := n.(*ast.BinaryExpr); ok {
		n = sum.X
	}
	lit, ok := n.(*ast.BasicLit)
	if !ok || lit.Kind != token.STRING {
		return "", false
	}
	text, err := strconv.Unquote(lit.Value)
	return text, err == nil
}

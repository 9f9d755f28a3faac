package httpapi

import (
	"flag"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "TestDocs...: rewrite errors.md and metrics.md in docs/reference")

const (
	docsCommand = "go test ./server/httpapi -run Docs -update"
	// docsMarker ends the part of a page that is not generated.
	docsMarker = "<!-- The rest is made by: " + docsCommand + " -->\n"
)

// requireGenerated requires that a page of the reference ends with the generated text. With -update, it writes the text.
func requireGenerated(t *testing.T, page, generated string) {
	t.Helper()
	path := "../../docs/reference/" + page
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	head, rest, found := strings.Cut(string(text), docsMarker)
	require.True(t, found, "%s lacks the line %s", page, docsMarker)
	if *update {
		require.NoError(t, os.WriteFile(path, []byte(head+docsMarker+generated), 0o644))
		return
	}
	require.Equal(t, generated, rest, "%s is stale: run %s", page, docsCommand)
}

// inspectSource walks the syntax tree of a Go file, like ast.Inspect.
func inspectSource(t *testing.T, path string, visit func(ast.Node) bool) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	require.NoError(t, err)
	ast.Inspect(file, visit)
}

// stringLiteral returns the value of a string literal, and "" for any other node.
func stringLiteral(n ast.Node) string {
	literal, ok := n.(*ast.BasicLit)
	if !ok || literal.Kind != token.STRING {
		return ""
	}
	text, _ := strconv.Unquote(literal.Value) // the parser has checked it
	return text
}

package store

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// layers has the prefixes of the files of each layer, from the lowest one up, and the type whose methods they declare.
var layers = []struct{ prefix, receiver string }{
	{"table", "jobTable"}, {"queue", "queueTable"}, {"protocol", "protocol"}, {"shard", "Shard"}, {"verify", "Shard"},
}

// layerOf returns the index of a file in layers. It is -1 for the files with the types that all layers use.
func layerOf(file string) int {
	for i, l := range layers {
		if strings.HasPrefix(file, l.prefix) {
			return i
		}
	}
	return -1
}

// eachFunction visits the functions and methods of the package, without its tests.
func eachFunction(t *testing.T, visit func(file string, f *ast.FuncDecl)) {
	names, err := filepath.Glob("*.go")
	require.NoError(t, err)
	require.NotEmpty(t, names)
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok {
				visit(name, f)
			}
		}
	}
}

// Each layer's type embeds the one below, so the compiler refuses a call of a higher layer's method. This test checks the rest: that
// methods stand in the files of their layer, and that no other function or method is used from below.
func TestCallsGoDownward(t *testing.T) {
	t.Parallel()
	lowest := map[string]int{} // the lowest layer that declares a function; methods have a dot before their names
	eachFunction(t, func(file string, f *ast.FuncDecl) {
		layer, name := layerOf(file), f.Name.Name
		if f.Recv != nil {
			name = "." + name
		}
		if other, seen := lowest[name]; !seen || layer < other {
			lowest[name] = layer
		}
	})
	eachFunction(t, func(file string, f *ast.FuncDecl) {
		layer := layerOf(file)
		for _, l := range layers {
			if f.Recv != nil && types.ExprString(f.Recv.List[0].Type) == "*"+l.receiver {
				require.True(t, layer >= 0 && layers[layer].receiver == l.receiver, "%s: %s belongs in %s_*.go", file, f.Name, l.prefix)
			}
		}
		for n := range ast.Preorder(f) {
			if declared, ours := lowest[calledName(n)]; ours && declared > max(0, layer) {
				t.Errorf("%s: %s calls %s of the higher layer %q", file, f.Name, calledName(n), layers[declared].prefix)
			}
		}
	})
}

// calledName returns what a node calls, or "". It leaves out exported methods, which may be those of another package.
func calledName(n ast.Node) string {
	call, ok := n.(*ast.CallExpr)
	if !ok {
		return ""
	}
	if method, ok := call.Fun.(*ast.SelectorExpr); ok && !method.Sel.IsExported() {
		return "." + method.Sel.Name
	}
	return types.ExprString(call.Fun)
}

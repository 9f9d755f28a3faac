package released

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

const (
	checkout = "../../.." // the root of this repository
	module   = "github.com/disqo/disqo/"
)

// languages are the client packages that are not in Go: the folder in client, the interpreter and the file extension.
var languages = []struct{ name, interpreter, extension string }{
	{"python", "/usr/bin/python3", ".py"},
	{"ruby", "ruby", ".rb"},
	{"php", "php", ".php"},
}

// The client packages still export all that they did in each release, with the same signatures. An optional parameter
// may be added at the end.
func TestExports(t *testing.T) {
	t.Parallel()
	t.Run("go", func(t *testing.T) {
		t.Parallel()
		goExports(t, "client", "client/disqotest").hold(t, "go")
	})
	for _, l := range languages {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			seen := newFacts()
			for key, value := range parse(interpret(t, l.interpreter, checkout, "testdata/exports/list"+l.extension)) {
				seen.note(value, key)
			}
			require.NotEmpty(t, seen.keys)
			seen.hold(t, l.name)
		})
	}
}

// interpret runs a script with the client packages of the sources in root, and returns its output.
func interpret(t *testing.T, interpreter, root, script string, args ...string) string {
	t.Helper()
	packages, err := filepath.Abs(filepath.Join(root, "client"))
	require.NoError(t, err)
	env := []string{
		"PYTHONPATH=" + packages + "/python", "PYTHONDONTWRITEBYTECODE=1", "RUBYLIB=" + packages + "/ruby/lib", "PHP_SOURCES=" + packages + "/php/src",
	}
	return output(t, env, servertest.Need(t, interpreter), append([]string{script}, args...)...)
}

// goExports records the exported names of packages of this module, with their types.
func goExports(t *testing.T, paths ...string) *facts {
	t.Helper()
	for i := range paths {
		paths[i] = module + paths[i]
	}
	list := output(t, nil, "go", append([]string{"list", "-export", "-f", "{{.ImportPath}}" + between + "{{.Export}}"}, paths...)...)
	compiled := maps.Collect(parse(list))
	imports := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) { return os.Open(compiled[path]) })
	seen := newFacts()
	for _, path := range paths {
		p, err := imports.Import(path)
		require.NoError(t, err)
		for _, name := range p.Scope().Names() {
			if object := p.Scope().Lookup(name); object.Exported() {
				noteObject(seen, p.Name()+"."+name, object)
			}
		}
	}
	return seen
}

func noteObject(seen *facts, name string, object types.Object) {
	switch o := object.(type) {
	case *types.Const:
		seen.note(typeText(o.Type())+" = "+o.Val().ExactString(), "const", name)
	case *types.Var:
		seen.note(typeText(o.Type()), "var", name)
	case *types.Func:
		seen.note(typeText(o.Type()), "func", name)
	case *types.TypeName:
		if s, ok := o.Type().Underlying().(*types.Struct); ok {
			seen.note("struct", "type", name)
			for field := range s.Fields() {
				if field.Exported() {
					seen.note(typeText(field.Type()), "field", name+"."+field.Name())
				}
			}
		} else {
			seen.note(typeText(o.Type().Underlying()), "type", name)
		}
		noteMethods(seen, name, o.Type())
		noteMethods(seen, "(*"+name+")", types.NewPointer(o.Type()))
	}
}

func noteMethods(seen *facts, receiver string, typ types.Type) {
	for method := range types.NewMethodSet(typ).Methods() {
		if method.Obj().Exported() {
			seen.note(typeText(method.Type()), "method", receiver+"."+method.Obj().Name())
		}
	}
}

// typeText writes a type. It leaves out the names of parameters, which callers do not depend on.
func typeText(typ types.Type) string {
	s, ok := typ.(*types.Signature)
	if !ok {
		return strings.ReplaceAll(types.TypeString(typ, nil), module, "")
	}
	list := func(tuple *types.Tuple) (texts []string) {
		for v := range tuple.Variables() {
			texts = append(texts, typeText(v.Type()))
		}
		return texts
	}
	params := list(s.Params())
	if s.Variadic() {
		params[len(params)-1] = "..." + strings.TrimPrefix(params[len(params)-1], "[]")
	}
	return fmt.Sprintf("func(%s) (%s)", strings.Join(params, ", "), strings.Join(list(s.Results()), ", "))
}

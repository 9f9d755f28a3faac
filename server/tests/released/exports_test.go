//go:build integration

package released

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const module = "github.com/disqo/disqo/"

// The Go packages still have what the manual of the release names, with the same signatures.
func TestExports(t *testing.T) {
	t.Parallel()
	goExports(t, "client", "client/disqotest", "client/task").hold(t, "go")
}

// goExports records the exported names of packages of this module, with their types.
func goExports(t *testing.T, paths ...string) *facts {
	t.Helper()
	for i := range paths {
		paths[i] = module + paths[i]
	}
	args := append([]string{"list", "-export", "-f", "{{.ImportPath}}" + between + "{{.Export}}"}, paths...)
	list, err := exec.CommandContext(t.Context(), "go", args...).CombinedOutput()
	require.NoError(t, err, "%s", list)
	compiled := maps.Collect(parse(string(list)))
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

package store

import (
	"go/ast"
	"go/types"
	"regexp"
	"strings"
	"testing"
)

func TestHandlersStateTheirInvariant(t *testing.T) {
	t.Parallel()
	handler := regexp.MustCompile(`^(on|Receive|Answer)[A-Z]`)
	eachFunction(t, func(file string, f *ast.FuncDecl) {
		if handler.MatchString(f.Name.Name) && !strings.Contains(f.Doc.Text(), "Invariant:") {
			t.Errorf("%s: the comment of %s states no invariant", file, f.Name)
		}
	})
}

// A condition that mixes && and || needs a variable or a function that names it. In Verify, the error says what it means.
func TestMixedConditionsHaveNames(t *testing.T) {
	t.Parallel()
	eachFunction(t, func(file string, f *ast.FuncDecl) {
		for n := range ast.Preorder(f) {
			var conditions []ast.Expr
			switch n := n.(type) {
			case *ast.IfStmt:
				conditions = []ast.Expr{n.Cond}
			case *ast.CaseClause:
				conditions = n.List
			}
			for _, c := range conditions {
				if text := types.ExprString(c); strings.Contains(text, "&&") && strings.Contains(text, "||") && !strings.HasPrefix(file, "verify") {
					t.Errorf("%s: name this condition, or a part of it: %s", file, text)
				}
			}
		}
	})
}

package store

import (
	"go/ast"
	"slices"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
)

// The state and the times of a job may only change within reschedule. Otherwise its timer and the counts would be
// wrong. So this test reads the source code: these fields may only be assigned in a function that is passed to
// reschedule, or in a function in exempt.
func TestTimesChangeInReschedule(t *testing.T) {
	t.Parallel()
	fields := []string{"state", "qtime", "etime", "actAt", "asked", "informAt"}
	exempt := []string{
		"fill", "addCopy", "addMoved", "startCopies", "setPosition", "setCreated", "inheritTTL", // before insert
		"settleState", "settleCopies", "informLater", "ownLease", "resumeClock", "forgetLocation", // within reschedule, or before insert
	}
	found := 0
	eachFunction(t, func(file string, f *ast.FuncDecl) {
		if file == "table_transitions.go" || slices.Contains(exempt, f.Name.Name) {
			return
		}
		ast.Inspect(f, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CallExpr:
				if s, ok := n.Fun.(*ast.SelectorExpr); ok && s.Sel.Name == "reschedule" {
					found++
					return false
				}
			case *ast.AssignStmt:
				for _, to := range n.Lhs {
					if s, ok := to.(*ast.SelectorExpr); ok && slices.Contains(fields, s.Sel.Name) {
						t.Errorf("%s: %s changes %s outside of reschedule", file, f.Name, s.Sel.Name)
					}
				}
			}
			return true
		})
	})
	require.Greater(t, found, 20)
}

func TestSlotSize(t *testing.T) {
	t.Parallel()
	require.EqualValues(t, slotSize, unsafe.Sizeof(slot{}))
}

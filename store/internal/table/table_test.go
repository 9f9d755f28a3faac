package table

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
)

// The state and the times of a job may only change within Reschedule. Otherwise its timer and the counts would be
// wrong. So this test reads the source code: these fields may only be assigned, and their setters called, in a function that is
// passed to Reschedule, or in a function in exempt.
func TestTimesChangeInReschedule(t *testing.T) {
	t.Parallel()
	fields := []string{"state", "qtime", "etime", "actAt", "Knowledge", "informAt"}
	setters := []string{
		"expireAt", "shiftTimes", "schedule", "startRepair", "endSpreading", "startDrain", "cancelDrain", "startCollecting", "resumeCollecting",
		"follow", "onCopy", "onQueued", "onLeased", "onDelayGiven", "onInherited", "onSetAside", "scheduleInforming", "stopInforming",
	}
	exempt := []string{
		"newJob", "addCopy", "addMoved", "startCopies", "setPlaceAndRank", "setCreated", "inheritTTL", "restoreSlot", // before the timer starts
		"settleState", "settleCopies", "informLater", // within Reschedule, or before the timer starts
		"decision", // it changes only a copy
	}
	found := 0
	eachFunction(t, func(file string, f *ast.FuncDecl) {
		if filepath.Base(file) == "transitions.go" || hasName(exempt, f.Name.Name) || hasName(setters, f.Name.Name) {
			return
		}
		ast.Inspect(f, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CallExpr:
				if s, ok := n.Fun.(*ast.SelectorExpr); ok && s.Sel.Name == "Reschedule" {
					found++
					return false
				}
				if s, ok := n.Fun.(*ast.SelectorExpr); ok && s.Sel.IsExported() && hasName(setters, s.Sel.Name) {
					t.Errorf("%s: %s calls %s outside of Reschedule", file, f.Name, s.Sel.Name)
				}
			case *ast.AssignStmt:
				for _, to := range n.Lhs {
					if s, ok := to.(*ast.SelectorExpr); ok && slices.Contains(fields, s.Sel.Name) {
						t.Errorf("%s: %s changes %s outside of Reschedule", file, f.Name, s.Sel.Name)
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
	require.EqualValues(t, slotSize, unsafe.Sizeof(Slot{}))
}

func TestCopiesSize(t *testing.T) {
	t.Parallel()
	require.EqualValues(t, copiesSize, unsafe.Sizeof(Copies{}))
}

func TestFailureSize(t *testing.T) {
	t.Parallel()
	require.EqualValues(t, FailureCost, unsafe.Sizeof(failure{}))
}

// hasName reports whether a name is in a list, exported or not.
func hasName(list []string, name string) bool {
	return slices.Contains(list, strings.ToLower(name[:1])+name[1:])
}

// eachFunction visits the functions and methods of all layers, without their tests.
func eachFunction(t *testing.T, visit func(file string, f *ast.FuncDecl)) {
	for _, layer := range []string{"table", "queues", "protocol"} {
		names, err := filepath.Glob("../" + layer + "/*.go")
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
}

//go:build integration

package aof_test

import (
	"testing"
)

// After a power loss during a repair there is either the old log or the new one.
func TestRepairCrashHeader(t *testing.T) {
	testRepairCrash(t, true)
}

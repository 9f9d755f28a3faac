//go:build integration

package aof_test

import (
	"testing"
)

// A repair loses only the batches with damaged bytes.
func TestRepairLosesDamagedBatchesOnly(t *testing.T) { testRepairOfBatches(t, quick) }

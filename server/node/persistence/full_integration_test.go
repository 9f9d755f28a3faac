//go:build integration

package persistence_test

import (
	"strconv"
	"sync"
	"testing"
)

// The disk is full, the AOF has only live records, and the node restarts several times. All jobs can still be
// acknowledged, in any order. Afterwards, the node takes new jobs.
func TestFullDiskIsEmptied(t *testing.T) {
	t.Parallel()
	var seeds sync.WaitGroup // they mostly wait for the compactor, so all run at once, whatever -parallel says
	for seed := range uint64(6) {
		seeds.Go(func() { t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) { fillAndEmpty(t, seed) }) })
	}
	seeds.Wait()
}

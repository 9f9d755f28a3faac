//go:build integration

package aof_test

import "testing"

// The long forms of the crash tests.

func TestCrashBackupsLong(t *testing.T)        { testCrashBackups(t, long) }
func TestCrashReclaimingLong(t *testing.T)     { testCrashReclaiming(t, long) }
func TestCrashStatesLong(t *testing.T)         { testCrashStates(t, long) }
func TestCrashesLong(t *testing.T)             { testCrashes(t, long) }
func TestDiskStaysSmallLong(t *testing.T)      { testDiskStaysSmall(t, long) }
func TestFailingOperationsLong(t *testing.T)   { testFailingOperations(t, long) }
func TestFlippedBitsLong(t *testing.T)         { testFlippedBits(t, long) }
func TestFlippedBitsOfSparesLong(t *testing.T) { testFlippedBitsOfSpares(t, long) }
func TestTornTailLong(t *testing.T)            { testTornTail(t, long) }

func TestRepairLosesDamagedBatchesOnlyLong(t *testing.T) { testRepairOfBatches(t, long) }

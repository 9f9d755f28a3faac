//go:build integration

package session_test

import (
	"testing"
)

// Wherever the leader stalls, a command has its whole effect or gets an error, and loses no element that it was to keep.
func TestLeaderStallsDuringACommand(t *testing.T) {
	t.Parallel()
	for _, row := range []stallCase{
		{"RENAME from to", "", "abcdef"},
		{"DEL from to", "", ""},
		{"LTRIM from 2 2", "c", "x"},
		{"LREM from 0 e", "abcdf", "x"},
		{"LSET from 1 a", "aacdef", "x"},
		{"ZREMRANGEBYSCORE from 1 1", "f", "x"},
		{"ZREM from a b c d e", "f", "x"},
		{"LPUSHX to a", "abcdef", "ax"},
		{"QPURGE from STATE queued", "", "x"},
		{"QPURGE from", "", "x"},
		{"MULTI,LREM from 1 a,RPUSH to a,LTRIM from 0 1,EXEC", "bc", "xa"},
		{"MULTI,LREM from 1 a,RENAME from to,LTRIM to 0 3,RPUSH from a,EXEC", "a", "bcde"},
	} {
		t.Run(row.commands, func(t *testing.T) {
			c := newSession(t, "--command-scope", "node") // asking all nodes would block, and only ask lets time pass
			own := c.Broker.Node
			defer func() { c.Broker.Node = own }()
			for _, batch := range []int{-1, 0, 100} { // no steps, all in steps, and only the messages
				for _, where := range []string{"clock", "wait"} {
					for n := 1; row.run(t, c, batch, where, n); {
						n += 1 + max(0, n-30) // the later looks at the clock are mostly those of the timers
					}
				}
			}
		})
	}
}

// Package reply writes the replies that several groups of commands share: large arrays, HELP and small values.
//
// Read [Whole] first.
package reply

// Package lists has Redis' commands for lists and keys. Package route decides at which node they run.
//
// Read lists.go first, then pops.go.
package lists

// Package nodeset has sets of nodes that are small enough for each job to have one.
//
// Read set.go first.
package nodeset

// Package ranked orders jobs by a number. It finds a job by its rank, and the rank of a job, in logarithmic time. tidwall/btree does only
// the first.
//
// Read tree.go first.
package ranked

// Package arena keeps many small byte strings without a pointer for each.
//
// Read arena.go first.
package arena

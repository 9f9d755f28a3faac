// Package memory makes the store's memory faster to use. Nothing in it changes a result, so the store does the same in
// each run.
//
// Read memory.go first. CONTRIBUTING.md says how the gains in the comments are measured.
package memory

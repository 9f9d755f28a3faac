// Package info has the command INFO and its sections.
//
// Read the table of sections in info.go first.
package info

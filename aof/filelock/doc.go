// Package filelock locks files, so that two processes do not use the same data.
//
// Read lock.go first. The other files have what each system needs.
package filelock

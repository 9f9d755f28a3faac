// Package goruntime has the two optimizations that depend on internals of Go's runtime: CalmMonitor, and on Linux
// YieldingFdatasync.
//
// Read assumptions_linux_test.go first. If one of its tests fails with a new Go, measure whether the optimization still
// helps, and then adapt or delete it.
package goruntime

// Package sysmon reduces the CPU time that the monitor thread of Go's runtime costs a broker.
//
// Read calm_linux.go first. It depends on internals of the runtime. If a test of this package fails with a new Go, measure whether the
// optimization still helps, and then adapt or delete it.
package sysmon

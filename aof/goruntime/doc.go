// Package goruntime has the only part of the AOF that depends on internals of Go's runtime: YieldingFdatasync, for Linux.
//
// Read fdatasync_linux.go first. An integration test in cmd/disqo/sysmon checks what it assumes of the scheduler.
package goruntime

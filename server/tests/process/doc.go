// Package process runs a broker in its own process, for tests and benchmarks. The broker can be any version of Disqo,
// or another server such as Redis. Tests usually call package servertest, which also ends the process with the test.
//
//	process.go  start a broker, wait until it is ready, and end it
//	setup.go    its arguments, ports and directory
//	probe.go    ask it about its state
//	ready.go    whether its cluster is ready
//	log.go      collect its output
//	usage_*.go  its CPU time and memory
package process

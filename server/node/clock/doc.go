// Package clock has the time of a node, and the ways to wait for it. A simulator can replace both.
//
//	clock.go      the node's time, which nobody can set; read it first
//	clock_*.go    read the clocks of the operating system
//	deadline.go   wait for other nodes
//	alarm.go      wake the goroutine of the timers
package clock

//go:build !cpuprofile

package main

// startCPUProfile does nothing without the build tag cpuprofile, which `make pgo` sets.
func startCPUProfile() (stop func()) { return func() {} }
